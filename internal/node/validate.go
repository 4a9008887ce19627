package node

import (
	"errors"
	"fmt"
)

// validate checks that required values are set, and that the values do not contradict each other.
func (c *Config) validate() error {
	switch {
	case len(c.Roles) == 0:
		return errors.New("process.roles is not set; set it to controller, broker, or controller,broker")
	case c.NodeID < 0:
		return errors.New("node.id is not set; set a different number for each node of the cluster")
	case c.DataDir == "":
		return errors.New("log.dirs is not set; set it to the node's data directory")
	}
	if err := c.validateListeners(); err != nil {
		return err
	}
	if err := c.checkNodeProtocol(); err != nil {
		return err
	}
	if err := c.checkListenerSettings(); err != nil {
		return err
	}
	if c.Has(Broker) && len(c.BootstrapServers) == 0 {
		return errors.New("controller.quorum.bootstrap.servers is not set; a broker needs the GRPC address of at least one controller")
	}
	v := c.Values()
	if session, interval := v.Int("broker.session.timeout.ms"), v.Int("broker.heartbeat.interval.ms"); session <= 2*interval {
		return fmt.Errorf("broker.session.timeout.ms is %d; it must be more than twice broker.heartbeat.interval.ms (%d), because otherwise one lost heartbeat would fence a broker",
			session, interval)
	}
	return c.checkAuthorization()
}

func (c *Config) validateListeners() error {
	if _, ofKafka := c.Static("controller.listener.names"); ofKafka || c.kafkaNames {
		c.addListeners()
	}
	if err := c.checkControllerListeners(); err != nil {
		return err
	}
	if err := c.checkClientListeners(); err != nil {
		return err
	}
	for _, need := range []struct {
		role Role
		name string
	}{{Controller, GRPCListener}, {Controller, RaftListener}, {Broker, GRPCListener}} {
		if _, ok := c.Listener(need.name); c.Has(need.role) && !ok {
			return fmt.Errorf("listeners has no %s, which a %s needs; add %s://host:port", need.name, need.role, need.name)
		}
	}
	if c.Has(Broker) && len(c.clientListeners()) == 0 {
		return errors.New("listeners has no listener for Kafka clients, which a broker needs; add KAFKA://host:port")
	}
	for i, a := range c.Listeners {
		for _, b := range c.Listeners[:i] {
			if a.Port == b.Port && (a.Host == b.Host || a.Host == "" || b.Host == "") {
				return fmt.Errorf("listeners: %s and %s share port %d", b.Name, a.Name, a.Port)
			}
		}
	}
	return c.advertise()
}
