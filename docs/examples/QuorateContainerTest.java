import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.ServerSocket;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.Assertions;
import org.junit.jupiter.api.Test;
import org.testcontainers.containers.GenericContainer;
import org.testcontainers.containers.wait.strategy.Wait;
import org.testcontainers.junit.jupiter.Container;
import org.testcontainers.junit.jupiter.Testcontainers;

/**
 * A test with Testcontainers and the image of the Dockerfile in this directory. It needs the artifacts
 * org.testcontainers:testcontainers-junit-jupiter, org.junit.jupiter:junit-jupiter and org.apache.kafka:kafka-clients.
 */
@Testcontainers
class QuorateContainerTest {
    /** A cluster of one node. */
    static class QuorateContainer extends GenericContainer<QuorateContainer> {
        private final int port = freePort();

        QuorateContainer(String image) {
            super(image);
            // Clients connect to the address that the broker advertises, so the port is chosen before the start.
            addFixedExposedPort(port, 9092);
            waitingFor(Wait.forLogMessage(".*ready kafka=.*", 1));
        }

        @Override
        protected void configure() {
            withCommand("dev", "--nodes", "1", "--dir", "/data", "--listen", "0.0.0.0:9092", "--advertise", bootstrapServers(), "--set", "insecure.listeners=EXTERNAL");
        }

        String bootstrapServers() {
            return getHost() + ":" + port;
        }

        private static int freePort() {
            try (ServerSocket socket = new ServerSocket(0)) {
                return socket.getLocalPort();
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }
    }

    @Container
    static final QuorateContainer QUORATE = new QuorateContainer("quorate");

    @Test
    void consumerReceivesWhatWasProduced() {
        try (var producer = new KafkaProducer<>(Map.of("bootstrap.servers", QUORATE.bootstrapServers()), new StringSerializer(), new StringSerializer())) {
            producer.send(new ProducerRecord<>("orders", "first order"));
        }
        Map<String, Object> config = Map.of("bootstrap.servers", QUORATE.bootstrapServers(), "group.id", "billing", "auto.offset.reset", "earliest");
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("orders"));
            ConsumerRecords<String, String> records = consumer.poll(Duration.ofSeconds(30));
            Assertions.assertEquals("first order", records.iterator().next().value());
        }
    }
}
