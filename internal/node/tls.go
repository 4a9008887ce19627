package node

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/certs"
	"github.com/quorate/quorate/internal/settings"
)

// The values of node.security.protocol, in the order in which a running cluster passes through them.
const (
	nodesPlaintext  = "PLAINTEXT"
	nodesPermissive = "PERMISSIVE"
	nodesSSL        = "SSL"
)

// nodeProtocol returns the value of node.security.protocol. The default is SSL if the GRPC or RAFT listener has a
// keystore.
func (c *Config) nodeProtocol() string {
	fallback := nodesPlaintext
	if c.hasKeystore(GRPCListener) || c.hasKeystore(RaftListener) {
		fallback = nodesSSL
	}
	return cmp.Or(c.Values().Text("node.security.protocol"), fallback)
}

func (c *Config) hasKeystore(listener string) bool {
	f := c.tlsFiles(listener)
	return f.Key != "" || f.Chain != ""
}

// tlsFiles returns the files of a listener. A keystore of the listener replaces the general one in either form.
func (c *Config) tlsFiles(listener string) certs.Files {
	all := c.ListenerValues(listener)
	f := certs.Files{Trust: all.Text("ssl.truststore.location"), Revoked: all.Text("ssl.crl.location")}
	own := settings.From(func(key string) (string, bool) { return c.ofListener(listener, key) })
	for _, v := range []*settings.Values{own, all} {
		if both := v.Text("ssl.keystore.location"); f.Key == "" && f.Chain == "" {
			f.Key, f.Chain = cmp.Or(v.Text("ssl.keystore.key"), both), cmp.Or(v.Text("ssl.keystore.certificate.chain"), both)
		}
	}
	return f
}

// clientAuth returns whether a listener requests certificates from its clients. The key without a listener's prefix
// applies only to client listeners without SASL (KIP-684).
func (c *Config) clientAuth(listener string) certs.ClientAuth {
	own, isSet := c.ofListener(listener, "ssl.client.auth")
	switch {
	case isSet:
		return certs.ClientAuth(own)
	case listener == GRPCListener || listener == RaftListener:
		return certs.AuthRequired
	case listener == HTTPListener && c.tlsFiles(listener).Trust != "":
		return certs.AuthRequested // probes have no certificate
	case !image.IsClientListener(listener) || cmp.Or(c.Protocols[listener], listener) == "SASL_SSL":
		return certs.AuthNone
	}
	return certs.ClientAuth(c.Values().Text("ssl.client.auth"))
}

// checkNodeProtocol returns an error if a setting contradicts node.security.protocol.
func (c *Config) checkNodeProtocol() error {
	protocol := c.nodeProtocol()
	for _, other := range [][2]string{
		{"security.inter.broker.protocol", c.Values().Text("security.inter.broker.protocol")},
		{"GRPC in listener.security.protocol.map", strings.TrimPrefix(c.Protocols[GRPCListener], "SASL_")},
		{"RAFT in listener.security.protocol.map", c.Protocols[RaftListener]},
	} {
		if other[1] != "" && other[1] != protocol {
			return fmt.Errorf("%s is %s, but nodes connect with %s: remove it, and use ssl.keystore.location and node.security.protocol", other[0], other[1], protocol)
		}
	}
	for _, listener := range []string{GRPCListener, RaftListener} {
		if c.clientAuth(listener) != certs.AuthRequired {
			return fmt.Errorf("%s must be required, because nodes are identified by their certificates", settings.ForListener(listener, "ssl.client.auth"))
		}
	}
	return nil
}

// tlsConfig returns the configuration of a listener's store, without environment and logger.
func (c *Config) tlsConfig(listener, clusterID string) (cfg certs.Config, err error) {
	v := c.ListenerValues(listener)
	cfg = certs.Config{
		Listener: listener, Files: c.tlsFiles(listener), ClientAuth: c.clientAuth(listener),
		AllowSubjectChange: v.Bool("ssl.allow.dn.changes"), AllowNameChange: v.Bool("ssl.allow.san.changes"),
	}
	switch {
	case !c.hasKeystore(listener):
		return cfg, errors.New("ssl.keystore.location is not set; set it to a PEM file with a key and its certificate, for example from quorate cert create")
	case cfg.Files.Trust == "" && cfg.ClientAuth != certs.AuthNone:
		return cfg, errors.New("ssl.truststore.location is not set; set it to a PEM file with the CAs of the peers")
	}
	if cfg.Names, err = nodeNames(v, clusterID); err != nil {
		return cfg, err
	}
	if cfg.Rules, err = certs.ParseRules(v.Text("ssl.principal.mapping.rules")); err != nil {
		return cfg, fmt.Errorf("ssl.principal.mapping.rules: %w", err)
	}
	if cfg.CipherSuites, err = cipherSuites(splitList(v.Text("ssl.cipher.suites"))); err != nil {
		return cfg, fmt.Errorf("ssl.cipher.suites: %w", err)
	}
	switch versions := splitList(v.Text("ssl.enabled.protocols")); {
	case !slices.Contains(versions, "TLSv1.2"):
		cfg.VersionMin = tls.VersionTLS13
	case !slices.Contains(versions, "TLSv1.3"):
		cfg.VersionMax = tls.VersionTLS12
	}
	if listener == GRPCListener {
		cfg.Protocols = []string{"h2"} // other gRPC clients require it
		cfg.KafkaLogin = c.controllerUsesSASL()
	}
	if listener == GRPCListener || listener == RaftListener {
		cfg.Node = security.Node{ID: int32(c.NodeID), Controller: c.Has(Controller), Broker: c.Has(Broker) && listener == GRPCListener}
		cfg.AcceptPlain, cfg.DialPlain = c.nodeProtocol() != nodesSSL, c.nodeProtocol() == nodesPlaintext
	}
	return cfg, nil
}

func nodeNames(v *settings.Values, clusterID string) (certs.Names, error) {
	n := certs.Names{ClusterID: clusterID, Controller: certs.Template(v.Text("controller.certificate.name")), Broker: certs.Template(v.Text("broker.certificate.name"))}
	if err := n.Controller.Check(); err != nil {
		return n, fmt.Errorf("controller.certificate.name: %w", err)
	}
	if err := n.Broker.Check(); err != nil {
		return n, fmt.Errorf("broker.certificate.name: %w", err)
	}
	if n.Broker != "" && strings.EqualFold(string(n.Broker), string(n.Controller)) {
		return n, errors.New("controller.certificate.name and broker.certificate.name must differ, because every broker would otherwise be a controller")
	}
	return n, nil
}

// cipherSuites returns the ids of cipher suites. It returns an error for a suite that is unknown or insecure.
func cipherSuites(names []string) (ids []uint16, err error) {
	secure := tls.CipherSuites()
	for _, name := range names {
		i := slices.IndexFunc(secure, func(s *tls.CipherSuite) bool { return s.Name == name })
		if i < 0 {
			return nil, fmt.Errorf("%s is unknown or insecure; remove it", name)
		}
		ids = append(ids, secure[i].ID)
	}
	return ids, nil
}
