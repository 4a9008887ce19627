package dev

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/settings"
)

// Limits and defaults of a cluster on one machine.
const (
	// PortBaseDefault is the first Kafka port. GRPC, RAFT and HTTP ports start 100, 200 and 300 above it.
	PortBaseDefault = 9092
	controllersMax  = 9
	brokersMax      = 50
	nodesDefault    = 3
	portsApart      = 100
	// PortBaseMax is the highest allowed PortBase. With a higher one, the GRPC, RAFT or HTTP ports could exceed 65535.
	PortBaseMax = portMax - 4*portsApart
	portMax     = 65535
	host        = "127.0.0.1"
)

// Options are the options of quorate dev.
type Options struct {
	// Controllers and Brokers are the numbers of nodes. If Controllers is 0 or Brokers is -1, the number in the
	// existing cluster applies, or 3 for a new cluster.
	Controllers, Brokers int
	// Nodes is 1 for a cluster of one process that is controller and broker. If it is 0, Controllers and Brokers apply.
	Nodes int
	// Dir is the cluster's directory. If it is empty, a temporary directory is used and removed at the end.
	Dir string
	// PortBase is the first Kafka port, or 0 for free ports. It applies only to a new cluster. An existing cluster
	// keeps its ports.
	PortBase int
	// PortsNamed is set if the user gave --port-base. Run then returns an error if the existing cluster has other
	// ports.
	PortsNamed bool
	// Listen is an address as host:port on which the first broker accepts further clients, for example from other
	// machines or containers. Each further broker uses the next port. Without a port, the port of Advertise is used, or
	// else PortBase, or else PortBaseDefault. If Listen is empty, the nodes are reachable only on this machine.
	Listen string
	// Advertise is the address as host:port at which these clients reach the first broker. Each further broker has the
	// next port. Empty means the address in Listen.
	Advertise string
	// Set contains key=value settings for every node.
	Set []string
	// Command is a command and its arguments. If it is not empty, Run runs the command when the cluster is ready, and
	// stops the cluster when the command has ended.
	Command []string
	// Secure turns on TLS, authentication and ACLs. An existing cluster must have been created with the same value.
	Secure bool
	// ReleaseVersion is a release of Apache Kafka, such as 4.4. If it is set, a new cluster admits Kafka's brokers.
	ReleaseVersion string
	// Restart makes the supervisor restart nodes that end unexpectedly.
	Restart bool
	// Faults makes the supervisor accept requests for faults, see [Connect].
	Faults bool
	// Stdout receives the description of the cluster. Stderr receives messages about problems.
	Stdout, Stderr io.Writer
	// Environ is the environment of the node processes.
	Environ []string
}

// ownKeys are the keys that the user cannot set with --set, because the supervisor sets them for each node.
var ownKeys = []string{
	"process.roles", "node.id", "log.dirs", "listeners", "advertised.listeners", "controller.quorum.bootstrap.servers",
}

// Validate returns an error about the first invalid option.
func (o Options) Validate() error {
	if o.Controllers < 0 || o.Controllers > controllersMax {
		return fmt.Errorf("--controllers is %d, outside 1 to %d", o.Controllers, controllersMax)
	}
	if o.Brokers < -1 || o.Brokers > brokersMax {
		return fmt.Errorf("--brokers is %d, outside 0 to %d", o.Brokers, brokersMax)
	}
	if o.Nodes != 0 && (o.Nodes != 1 || o.Controllers != 0 || o.Brokers != -1) {
		return fmt.Errorf("--nodes is %d; it can only be 1, without --controllers and --brokers: one process with both roles", o.Nodes)
	}
	if o.PortBase < 0 || o.PortBase > PortBaseMax {
		return fmt.Errorf("--port-base is %d, outside 0 to %d", o.PortBase, PortBaseMax)
	}
	if _, err := image.KafkaRelease(o.ReleaseVersion); err != nil && o.ReleaseVersion != "" {
		return fmt.Errorf("--release-version: %w", err)
	}
	if _, _, _, err := o.external(); err != nil {
		return err
	}
	for _, s := range o.Set {
		key, _, ok := strings.Cut(s, "=")
		if !ok {
			return fmt.Errorf("--set %s is not key=value", s)
		}
		if own, ok := settings.Find(strings.TrimSpace(key)); ok && slices.Contains(ownKeys, own.Name) {
			return fmt.Errorf("--set %s: quorate dev sets %s for each node", s, own.Name)
		}
	}
	return nil
}
