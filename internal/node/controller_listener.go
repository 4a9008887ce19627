package node

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorate/quorate/broker/kafka"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/kafkaquorum"
	"github.com/quorate/quorate/quorum"
)

// controllerListenerNames returns the value of controller.listener.names, in upper case. It has at least one name.
func (c *Config) controllerListenerNames() []string {
	if names := splitList(strings.ToUpper(c.Values().Text("controller.listener.names"))); len(names) > 0 {
		return names
	}
	return []string{"CONTROLLER"}
}

// aliases maps the names that listeners have in Kafka's configuration to the names of Quorate.
func (c *Config) aliases() map[string]string {
	all := maps.Clone(kafkaNames)
	if first := c.controllerListenerNames()[0]; !slices.Contains(predefined, first) {
		all[first] = GRPCListener
	}
	return all
}

// checkControllerListeners returns an error if controller.listener.names would need a second listener for controllers.
func (c *Config) checkControllerListeners() error {
	names := c.controllerListenerNames()
	for _, l := range c.clientListeners() {
		if slices.Contains(names[1:], l.Name) {
			return fmt.Errorf("controller.listener.names contains %s, but only its first name can be a listener: remove %[1]s from this key or from listeners", l.Name)
		}
	}
	return nil
}

// controllerListeners returns the listeners that a controller registers. The GRPC listener also appears under an unusual
// name from controller.listener.names, because Kafka's brokers look for this name in the metadata log.
func (c *Config) controllerListeners() []image.Listener {
	name := c.controllerListenerNames()[0]
	alias, ok := c.Advertised(GRPCListener)
	if !ok || name == "CONTROLLER" || slices.Contains(predefined, name) {
		return c.AdvertisedListeners
	}
	alias.Name = name
	return append(slices.Clone(c.AdvertisedListeners), alias)
}

// controllerUsesSASL reports whether the node is a controller whose Kafka clients log in with SASL.
func (c *Config) controllerUsesSASL() bool { return c.Has(Controller) && c.usesSASL(GRPCListener) }

// controllerService is a controller that also serves Kafka's protocol.
type controllerService struct {
	*quorum.Node
	kafkaMetrics *prometheus.Registry
}

func (s controllerService) Register(r prometheus.Registerer) error {
	return errors.Join(s.Node.Register(r), r.Register(s.kafkaMetrics))
}

// withKafka makes a controller serve Kafka's protocol on its GRPC listener.
func (o RunOptions) withKafka(n *quorum.Node, id Identity) service {
	c, s := o.Config, controllerService{n, prometheus.NewRegistry()}
	cfg := kafkaquorum.Config{
		ClusterID: id.ClusterID, NodeID: id.NodeID, Controllers: c.bootstrap(),
		Kafka: o.kafkaConfig(o.files.controllerKafka), TLS: o.certificates.nodes, Metrics: kafka.NewControllerMetrics(s.kafkaMetrics),
		Env: o.Env, Logger: o.Logger,
	}
	if c.controllerUsesSASL() {
		cfg.SASL = o.saslOf(GRPCListener)
	}
	kafkaquorum.Attach(n, cfg)
	return s
}

// kafkaConfig returns the configuration of a server for Kafka's protocol.
func (o RunOptions) kafkaConfig(connectionsMax int) kafka.Config {
	cfg := o.Config.kafka()
	cfg.LogLevel, cfg.Authorizer, cfg.Audit, cfg.Panics = o.LogLevel, o.authorizer, o.audit, o.Panics
	cfg.ConnectionsMax = connectionsMax
	cfg.ConnectionsPerAddressMax = min(connectionsMax, int(o.Config.Values().Int("max.connections.per.ip")))
	return cfg
}

func (c *Config) kafka() kafka.Config {
	cfg, v := kafka.DefaultConfig(), c.Values()
	cfg.RequestBytesMax = int(v.Int("socket.request.max.bytes"))
	cfg.ControlBytesMax = min(cfg.ControlBytesMax, cfg.RequestBytesMax)
	cfg.LargeBufferedBytesMax = max(cfg.LargeBufferedBytesMax, int64(cfg.RequestBytesMax))
	cfg.FetchingBytesMax = v.Int("fetch.memory.max.bytes")
	cfg.FetchBytesMax = int(min(int64(cfg.FetchBytesMax), cfg.FetchingBytesMax))
	cfg.Listeners = c.AdvertisedListeners
	cfg.IdleMax = v.Duration("connections.max.idle.ms")
	return cfg
}
