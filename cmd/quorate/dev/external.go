package dev

import (
	"cmp"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/quorate/quorate/cmd/quorate/node"
)

// externalListener is the name of the listener that each broker has in addition to KAFKA if Options.Listen is set.
const externalListener = "EXTERNAL"

// acceptInsecure is the setting with which a broker opens the external listener without authentication.
const acceptInsecure = "insecure.listeners=" + externalListener

// warnOfExternal prints a warning if external clients need no authentication, unless the options accept this.
func (o Options) warnOfExternal() {
	if o.Listen != "" && !o.Secure && !slices.Contains(o.Set, acceptInsecure) {
		fmt.Fprintf(o.Stderr, "warning: every client that reaches %s can read and change everything; add --secure, or accept this with --set %s\n", o.Listen, acceptInsecure)
	}
}

// portRange is a host with the port of the first broker. Each further broker has the next port.
type portRange struct {
	host string
	port int
}

// address returns the address of a broker as host:port. index counts the brokers from 0.
func (p portRange) address(index int) string {
	return net.JoinHostPort(p.host, strconv.Itoa(p.port+index))
}

// external returns the addresses of the additional listeners: where the brokers listen, and which addresses clients
// receive. ok is false without Options.Listen.
func (o Options) external() (listen, advertised portRange, ok bool, err error) {
	if o.Listen == "" && o.Advertise == "" {
		return listen, advertised, false, nil
	}
	if o.Listen == "" {
		return listen, advertised, false, fmt.Errorf("--advertise %s needs --listen, for example --listen 0.0.0.0", o.Advertise)
	}
	if o.Advertise != "" {
		if advertised, err = parseAddress("--advertise", o.Advertise, 0); err != nil {
			return listen, advertised, false, err
		}
	}
	if listen, err = parseAddress("--listen", o.Listen, cmp.Or(advertised.port, o.PortBase, PortBaseDefault)); err != nil {
		return listen, advertised, false, err
	}
	if o.Advertise == "" {
		advertised = listen
	}
	if advertised.host == "" || net.ParseIP(advertised.host).IsUnspecified() {
		return listen, advertised, false, fmt.Errorf("clients cannot connect to host %q; set --advertise HOST:PORT to the address that they use", advertised.host)
	}
	return listen, advertised, true, nil
}

// hostName matches the names of RFC 1123, and also underscores, which names of containers can have. The last label is
// not a number.
var hostName = regexp.MustCompile(`^(\w[\w-]*\.)*(\w[\w-]*)?[A-Za-z_][\w-]*\.?$`)

// parseAddress parses the value of an option as host:port. If the port is missing, port is used, unless it is 0.
func parseAddress(option, value string, port int) (portRange, error) {
	host, text, err := net.SplitHostPort(value)
	if err != nil {
		host, text = strings.Trim(value, "[]"), strconv.Itoa(port)
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 || n > portMax {
		return portRange{}, fmt.Errorf("%s is %q; it must be HOST:PORT, with a port from 1 to %d", option, value, portMax)
	}
	if host != "" && net.ParseIP(host) == nil && !hostName.MatchString(host) {
		return portRange{}, fmt.Errorf("%s has the host %q; it must be an IP address or a host name", option, host)
	}
	return portRange{host, n}, nil
}

// setExternal stores the addresses for external clients in the description of the cluster. They can change with each
// start.
func (c *Cluster) setExternal(o Options) error {
	listen, advertised, ok, err := o.external()
	if err != nil {
		return err
	}
	index := 0
	for i := range c.Nodes {
		n := &c.Nodes[i]
		n.listen, n.Addresses.External = "", ""
		if !ok || !n.isBroker() {
			continue
		}
		if max(listen.port, advertised.port)+index > portMax {
			return fmt.Errorf("--listen and --advertise need one port for each broker, and %d is the last one; use lower ports or fewer brokers", portMax)
		}
		n.listen, n.Addresses.External = listen.address(index), advertised.address(index)
		index++
	}
	return nil
}

// external returns the addresses of the brokers for external clients.
func (c *Cluster) external() []string {
	var out []string
	for _, n := range c.Nodes {
		if n.Addresses.External != "" {
			out = append(out, n.Addresses.External)
		}
	}
	return out
}

// externalSettings returns the settings that add the listener for external clients to a node.
func (n Node) externalSettings(secure bool) []string {
	if n.listen == "" {
		return nil
	}
	out := []string{
		"listeners=" + n.planned().Addresses.String() + "," + externalListener + "://" + n.listen,
		"advertised.listeners=" + externalListener + "://" + n.Addresses.External,
	}
	if secure {
		return append(out, "listener.security.protocol.map="+node.KafkaListener+":"+secureProtocol+","+externalListener+":"+secureProtocol)
	}
	return append(out, "listener.security.protocol.map="+externalListener+":PLAINTEXT", acceptInsecure)
}

// kafkaPort returns the first port of the KAFKA listeners in a new cluster. This is PortBase, unless external clients use
// the same ports.
func (o Options) kafkaPort(brokers int) int {
	listen, _, ok, _ := o.external()
	ip := net.ParseIP(cmp.Or(listen.host, "0.0.0.0"))
	elsewhere := ip != nil && !ip.IsUnspecified() && !ip.IsLoopback()
	if !ok || elsewhere || listen.port >= o.PortBase+brokers || listen.port+brokers <= o.PortBase {
		return o.PortBase
	}
	return o.PortBase + brokersMax
}
