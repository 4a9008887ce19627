package node

import (
	"fmt"
	"log/slog"
	"time"

	"github.com/quorate/quorate/broker"
	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/loglimit"
	"github.com/quorate/quorate/quorum/raftnode"
)

// descriptorsMin is the minimum number of open files that the operating system must allow the process, for example with
// ulimit -n. With a lower limit, the node does not start.
const descriptorsMin = 256

// descriptors contains the maximum numbers of file descriptors for connections and for partition logs. Without these
// limits, connections could use all descriptors of the process, and the node could not open files.
//
// The limits add up to less than the limit of the process. The remaining descriptors are for other files and for
// outgoing connections. Partition logs also use them when they need more than logFiles files at the same time.
type descriptors struct {
	limit int
	// kafka and grpc limit the open connections of the KAFKA and GRPC listeners. RAFT and HTTP have fixed limits.
	kafka, grpc int
	// controllerKafka limits the connections to a controller's GRPC listener that use Kafka's protocol.
	controllerKafka int
	// logFiles limits the files that the partition logs keep open for later use.
	logFiles int
}

// divideDescriptors divides the process's limit of open files between connections and partition logs. The result
// depends on the node's roles in c. Each part is at most the default limit for its use.
func divideDescriptors(limit int, c *Config) (descriptors, error) {
	if limit < descriptorsMin {
		return descriptors{}, fmt.Errorf("the limit of open files is %d, and a node needs at least %d: raise it with ulimit -n, or LimitNOFILE of the systemd unit", limit, descriptorsMin)
	}
	rest := limit - httpConnectionsMax
	if c.servesHTTPS() {
		rest -= httpHandshakesMax
	}
	if c.Has(Controller) {
		rest -= raftnode.ConnectionsMax
	}
	d := descriptors{limit: limit, grpc: min(rest/2, client.ConnectionsMax)}
	if c.Has(Broker) {
		defaults := broker.DefaultConfig()
		d.kafka, d.grpc = min(rest/2, defaults.Kafka.ConnectionsMax), min(rest/8, client.ConnectionsMax)
		d.kafka = min(d.kafka, int(c.Values().Int("max.connections")))
		d.logFiles = min(rest/4, defaults.Logs.OpenFilesMax)
	}
	if c.Has(Controller) {
		d.controllerKafka = min((rest-d.kafka-d.grpc-d.logFiles)/3, client.ConnectionsMax, int(c.Values().Int("max.connections")))
	}
	return d, nil
}

// shortageInterval is the shortest time between two warnings that no file descriptor is free.
const shortageInterval = time.Minute

// awaitDescriptors returns an environment whose file operations wait while no file descriptor is free. Otherwise they
// would fail.
func awaitDescriptors(e *env.Env, logger *slog.Logger) *env.Env {
	limited := loglimit.New(logger, e.Clock.Now, shortageInterval)
	waiting := *e
	waiting.FS = env.AwaitDescriptors(e.FS, func(err error) {
		limited.Warn("", "no file descriptor is free: the node waits until another file or connection is closed; raise the limit of open files if this lasts", "error", err)
	})
	return &waiting
}

// log writes the limits to the log.
func (d descriptors) log(logger *slog.Logger) {
	logger.Info("limit of open files", "limit", d.limit, "kafkaConnectionsMax", d.kafka, "grpcConnectionsMax", d.grpc, "logFilesMax", d.logFiles)
}
