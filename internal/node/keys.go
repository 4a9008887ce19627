package node

import (
	"fmt"
	"net"
	"strings"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/datadir"
)

// fields has a function for each setting that is stored in a field of [Config]. The function parses the value and sets
// the field.
var fields = []struct {
	name string
	set  func(c *Config, value string) error
}{
	{"process.roles", setRoles},
	{"node.id", setNodeID},
	{"log.dirs", setDataDir},
	{"listeners", setListeners(func(c *Config) *[]image.Listener { return &c.Listeners }, true)},
	{"advertised.listeners", setListeners(func(c *Config) *[]image.Listener { return &c.AdvertisedListeners }, false)},
	{"listener.security.protocol.map", setProtocols},
	{"broker.rack", func(c *Config, v string) error { c.Rack = &v; return nil }},
	{"controller.quorum.bootstrap.servers", setBootstrapServers},
	{"local.address", setLocalAddress},
}

func setNodeID(c *Config, v string) (err error) {
	c.NodeID, err = datadir.ParseNodeID(v)
	return err
}

func setRoles(c *Config, v string) error {
	c.Roles = nil
	for _, r := range splitList(v) {
		role := Role(r)
		switch {
		case role != Controller && role != Broker:
			return fmt.Errorf("%q is neither controller nor broker", r)
		case c.Has(role):
			return fmt.Errorf("%s is given twice", r)
		}
		c.Roles = append(c.Roles, role)
	}
	return nil
}

func setDataDir(c *Config, v string) error {
	dirs := splitList(v)
	if len(dirs) != 1 {
		return fmt.Errorf("%d directories are set, but only one is supported", len(dirs))
	}
	c.DataDir = dirs[0]
	return nil
}

func setBootstrapServers(c *Config, v string) error {
	c.BootstrapServers = splitList(v)
	for _, a := range c.BootstrapServers {
		if _, _, err := splitAddress(a); err != nil {
			return err
		}
	}
	return nil
}

func setLocalAddress(c *Config, v string) error {
	if net.ParseIP(v) == nil {
		return fmt.Errorf("%q is not an IP address", v)
	}
	c.LocalAddress = v
	return nil
}

// splitList splits at commas and removes spaces, as Kafka's list type does.
func splitList(v string) []string {
	var out []string
	for part := range strings.SplitSeq(v, ",") {
		if part = strings.TrimSpace(part); part != "" {
			out = append(out, part)
		}
	}
	return out
}
