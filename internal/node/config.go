package node

import (
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/settings"
)

// Role is the controller or the broker role of a node.
type Role string

// The two roles. A node has one or both.
const (
	Controller Role = "controller"
	Broker     Role = "broker"
)

// Names of listeners. Listeners with any other name are further listeners for Kafka clients, like KAFKA.
const (
	KafkaListener = "KAFKA"
	GRPCListener  = "GRPC"
	RaftListener  = "RAFT"
	HTTPListener  = "HTTP"
)

// Config is a node's configuration. Settings without a field are read with [Config.Values].
type Config struct {
	Roles               []Role            // process.roles
	NodeID              image.BrokerID    // node.id
	DataDir             string            // log.dirs: one directory
	Listeners           []image.Listener  // listeners; an empty host means all interfaces
	AdvertisedListeners []image.Listener  // advertised.listeners: the addresses for other nodes and clients
	Protocols           map[string]string // listener.security.protocol.map: the security protocol by name of the listener
	Rack                *string           // broker.rack, or nil
	BootstrapServers    []string          // controller.quorum.bootstrap.servers: host:port
	LocalAddress        string            // local.address: an IP address without a port

	kafkaNames bool             // the listeners have the names of Kafka's example files
	given      map[string]given // by name of the setting; missing if not set
}

// given is a value that was set in the node's configuration.
type given struct {
	value, source string
	name          string // the name of the setting in that source
}

// Values returns the values of all settings, with the default for each setting that is not set.
func (c *Config) Values() *settings.Values { return settings.From(c.Static) }

// Static returns the value of a setting from the command line, the environment or the file. ok is false if none of them
// sets it.
func (c *Config) Static(name string) (value string, ok bool) {
	g, ok := c.given[name]
	return g.value, ok
}

// Given returns the values of all settings that a source has set, by their main names.
func (c *Config) Given() map[string]string {
	values := make(map[string]string, len(c.given))
	for name, g := range c.given {
		values[name] = g.value
	}
	return values
}

// Setting is a key with its value and source.
type Setting struct {
	Key, Value string
	// Source is where the value comes from: --set, environment, file or default.
	Source string
	// Default is the value that applies if the key is not set. It may be empty.
	Default string
	// Unit is ms, s, bytes, or empty.
	Unit string
}

// Settings returns every key that a node's configuration may contain, sorted by name. The keys that are set for single
// listeners follow.
func (c *Config) Settings() []Setting {
	var out []Setting
	for _, s := range append(settings.In(settings.File|settings.NewCluster), c.listenerSettings()...) {
		g, ok := c.given[s.Name]
		if !ok {
			g = given{value: s.Default, source: sourceDefault}
		}
		out = append(out, Setting{Key: s.Name, Value: g.value, Source: g.source, Default: s.Default, Unit: s.Unit})
	}
	return out
}

// Has reports whether the node has a role.
func (c *Config) Has(r Role) bool {
	for _, own := range c.Roles {
		if own == r {
			return true
		}
	}
	return false
}

// Listener returns the listener with this name, with the address on which the node listens.
func (c *Config) Listener(name string) (image.Listener, bool) { return find(c.Listeners, name) }

// Advertised returns the listener with this name, with the address for other nodes and clients.
func (c *Config) Advertised(name string) (image.Listener, bool) {
	return find(c.AdvertisedListeners, name)
}

func find(ls []image.Listener, name string) (image.Listener, bool) {
	for _, l := range ls {
		if l.Name == name {
			return l, true
		}
	}
	return image.Listener{}, false
}
