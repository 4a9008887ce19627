package node

import (
	"bytes"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
)

// The connection of a Kafka client to the GRPC port is closed, and the log contains the correct port.
func TestKafkaClientOnTheGRPCPort(t *testing.T) {
	c := &Config{Listeners: []image.Listener{{Name: GRPCListener, Host: "127.0.0.1"}, {Name: KafkaListener, Host: "localhost"}},
		AdvertisedListeners: []image.Listener{{Name: KafkaListener, Host: "b1", Port: 9092}}}
	var log bytes.Buffer
	e := closeForeign(env.OS(""), c, slog.New(slog.NewTextHandler(&log, nil)))
	l, err := e.Network.Listen(t.Context(), Address(c.Listeners[0]))
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for range 3 {
		client, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		if _, err := client.Write([]byte{0, 0, 0, 20, 0, 18, 0, 3}); err != nil {
			t.Fatal(err)
		}
		server, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		if n, err := server.Read(make([]byte, 100)); n != 0 || err != io.EOF {
			t.Errorf("the server reads %d bytes, %v, want the end", n, err)
		}
	}
	if n := strings.Count(log.String(), "use the KAFKA listener of this node, b1:9092"); n != 1 || strings.Count(log.String(), "\n") != 1 {
		t.Errorf("want one line that names the port:\n%s", log.String())
	}
}
