package node

import (
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorate/quorate/internal/security/certs"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// protection returns the security protocol of a listener. If the listener accepts peers without authentication, remedy
// names the settings that change this.
func (c *Config) protection(listener string) (protocol, remedy string) {
	switch listener {
	case GRPCListener, RaftListener:
		if protocol = c.nodeProtocol(); protocol != nodesSSL {
			remedy = "set ssl.keystore.location (see quorate cert create) and node.security.protocol=SSL"
		}
	case HTTPListener:
		if protocol = c.Values().Text("http.security.protocol"); protocol == plaintext || !c.Values().Bool("http.authentication") {
			remedy = "set http.security.protocol=SSL and http.authentication=true"
		}
	default:
		if protocol = c.Protocol(listener); protocol == plaintext || protocol == ssl && c.clientAuth(listener) != certs.AuthRequired {
			remedy = "add " + listener + ":SASL_SSL to listener.security.protocol.map"
		}
	}
	return protocol, remedy
}

// checkExposure returns how each listener is protected. A listener is insecure if it accepts peers from other machines
// without authentication. checkExposure returns a [*ConfigError] unless insecure.listeners names all such listeners.
func (c *Config) checkExposure() (listeners []*controllerpb.ListenerStatus, err error) {
	accepted := splitList(strings.ToUpper(c.Values().Text("insecure.listeners")))
	var refused, remedies []string
	for _, l := range c.Listeners {
		protocol, remedy := c.protection(l.Name)
		insecure := remedy != "" && !isLoopback(l.Host)
		listeners = append(listeners, &controllerpb.ListenerStatus{Name: l.Name, SecurityProtocol: protocol, Insecure: insecure})
		if insecure && !slices.ContainsFunc(accepted, func(name string) bool { return name == l.Name || c.aliases()[name] == l.Name }) {
			refused = append(refused, l.Name+"://"+Address(l))
			if !slices.Contains(remedies, remedy) {
				remedies = append(remedies, remedy)
			}
		}
	}
	switch insecure := strings.Join(insecureNames(listeners), ","); {
	case len(refused) > 0:
		return nil, &ConfigError{fmt.Errorf("other machines could use %s without authentication: %s (docs/security.md); or, on a trusted network, add the line insecure.listeners=%s",
			strings.Join(refused, ", "), strings.Join(remedies, "; "), insecure)}
	case insecure != "" && c.policy().AllowUnprotected:
		return nil, &ConfigError{fmt.Errorf("allow.everyone.if.no.acl.found=true would open every resource without an ACL to the unauthenticated peers of %s; remove it, and give rights to User:ANONYMOUS instead", insecure)}
	}
	return listeners, nil
}

// isLoopback reports whether only this machine can reach a listener on host. The empty host means all interfaces. Other
// names than localhost do not count, because their addresses can change.
func isLoopback(host string) bool {
	return strings.EqualFold(host, "localhost") || net.ParseIP(host).IsLoopback()
}

// reportInsecure logs the insecure listeners, and registers the metric that counts them.
func (o RunOptions) reportInsecure(registry *prometheus.Registry) {
	names := insecureNames(o.listeners)
	if len(names) > 0 {
		o.Logger.Warn("insecure listeners: other machines can use them without authentication", "listeners", strings.Join(names, ","), "action", "see docs/security.md")
	}
	registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "quorate_insecure_listeners", Help: "Listeners that other machines can use without authentication.",
	}, func() float64 { return float64(len(names)) }))
}

func insecureNames(listeners []*controllerpb.ListenerStatus) (names []string) {
	for _, l := range listeners {
		if l.GetInsecure() {
			names = append(names, l.GetName())
		}
	}
	return names
}
