package node

import (
	"fmt"
	"math"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/quorate/quorate/fsm/image"
)

// predefined are the listeners that need no entry in listener.security.protocol.map.
var predefined = []string{KafkaListener, GRPCListener, RaftListener, HTTPListener}

// kafkaNames maps the listener names in Apache Kafka's example files to the listener names of Quorate.
var kafkaNames = map[string]string{"PLAINTEXT": KafkaListener, "CONTROLLER": GRPCListener}

// portsApart is the distance between the port of a configured listener and the port of the listener that addListeners
// adds for it.
const portsApart = 100

// listenerNameMax is the maximum length of a listener's name.
const listenerNameMax = 64

// setListeners returns a function that parses a list in Kafka's form, NAME://host:port,…, and stores it in a field. If
// anyHost is set, a host may be empty, which means all interfaces. The key "listeners" allows this, and the key
// "advertised.listeners" does not.
func setListeners(field func(*Config) *[]image.Listener, anyHost bool) func(*Config, string) error {
	return func(c *Config, v string) error {
		ls, err := c.parseListeners(v, anyHost)
		*field(c) = ls
		return err
	}
}

func (c *Config) parseListeners(v string, anyHost bool) ([]image.Listener, error) {
	var out []image.Listener
	for _, part := range splitList(v) {
		name, address, ok := strings.Cut(part, "://")
		if !ok {
			return nil, fmt.Errorf("%q is not NAME://host:port", part)
		}
		name, err := listenerName(name)
		if err != nil {
			return nil, err
		}
		if own, ok := c.aliases()[name]; ok {
			name, c.kafkaNames = own, true
		}
		if _, twice := find(out, name); twice {
			return nil, fmt.Errorf("listener %s is given twice", name)
		}
		host, port, err := splitAddress(address)
		if err != nil {
			return nil, err
		}
		if !anyHost && (host == "" || net.ParseIP(host).IsUnspecified()) {
			return nil, fmt.Errorf("%s: other machines cannot connect to host %q; use one that they can reach", part, host)
		}
		out = append(out, image.Listener{Name: name, Host: host, Port: port})
	}
	return out, nil
}

// listenerName returns the name of a listener in upper case, as Kafka does. It returns an error for an invalid name.
func listenerName(name string) (string, error) {
	for _, c := range name {
		if !('a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || c == '_' || c == '-' || c == '.') {
			return "", fmt.Errorf("listener name %q contains %q; use letters, digits, ., _ and -", name, c)
		}
	}
	if name == "" || len(name) > listenerNameMax {
		return "", fmt.Errorf("listener name %q has %d characters, outside 1 to %d", name, len(name), listenerNameMax)
	}
	return strings.ToUpper(name), nil
}

// setProtocols parses the security protocols of the listeners, NAME:PROTOCOL,….
func setProtocols(c *Config, v string) error {
	c.Protocols = map[string]string{}
	for _, entry := range splitList(v) {
		name, protocol, _ := strings.Cut(entry, ":")
		if !slices.Contains(securityProtocols, protocol) {
			return fmt.Errorf("%q is not NAME:PROTOCOL, for example EXTERNAL:PLAINTEXT", entry)
		}
		name, err := listenerName(name)
		if err != nil {
			return err
		}
		if own, ok := c.aliases()[name]; ok {
			name = own
		}
		if name == HTTPListener && protocol != plaintext {
			return fmt.Errorf("%q has no effect; use http.security.protocol", entry)
		}
		c.Protocols[name] = protocol
	}
	return nil
}

// addListeners adds the listeners that a Kafka configuration does not have. A broker gets a GRPC listener, whose port
// is the port of KAFKA, or of its first listener for clients, plus portsApart. A controller gets a RAFT listener, whose
// port is the GRPC port plus portsApart.
func (c *Config) addListeners() {
	for _, l := range []struct {
		role         Role
		name, beside string
	}{{Broker, GRPCListener, KafkaListener}, {Controller, RaftListener, GRPCListener}} {
		beside, ok := c.Listener(l.beside)
		if clients := c.clientListeners(); !ok && l.role == Broker && len(clients) > 0 {
			beside, ok = clients[0], true
		}
		if _, exists := c.Listener(l.name); exists || !ok || !c.Has(l.role) || beside.Port > math.MaxUint16-portsApart {
			continue
		}
		added := image.Listener{Name: l.name, Host: beside.Host, Port: beside.Port + portsApart}
		c.Listeners = append(c.Listeners, added)
		if advertised, ok := c.Advertised(beside.Name); ok {
			added.Host = advertised.Host
			c.AdvertisedListeners = append(c.AdvertisedListeners, added)
		}
	}
}

// splitAddress parses an address in the form host:port. The port must not be 0.
func splitAddress(address string) (host string, port uint16, err error) {
	host, text, err := net.SplitHostPort(address)
	if err != nil {
		return "", 0, fmt.Errorf("%q is not host:port", address)
	}
	n, err := strconv.ParseUint(text, 10, 16)
	if err != nil || n == 0 {
		return "", 0, fmt.Errorf("%q: port %q is outside 1 to 65535", address, text)
	}
	return host, uint16(n), nil
}

// Address returns the listener's address as host:port.
func Address(l image.Listener) string {
	return net.JoinHostPort(l.Host, strconv.Itoa(int(l.Port)))
}

// advertise completes AdvertisedListeners. A listener without an advertised address uses the address on which it
// listens. If that address has no host, advertise returns an error.
func (c *Config) advertise() error {
	for _, l := range c.Listeners {
		if _, ok := c.Advertised(l.Name); ok {
			continue
		}
		if l.Host == "" || net.ParseIP(l.Host).IsUnspecified() {
			return fmt.Errorf("advertised.listeners: %s listens on all interfaces; set the host to which clients and other nodes connect", l.Name)
		}
		c.AdvertisedListeners = append(c.AdvertisedListeners, l)
	}
	for _, l := range c.AdvertisedListeners {
		if _, ok := c.Listener(l.Name); !ok {
			return fmt.Errorf("advertised.listeners: %s is not in listeners", l.Name)
		}
	}
	return nil
}
