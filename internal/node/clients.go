package node

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/broker"
	"github.com/quorate/quorate/broker/sasl"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/security/certs"
)

// Kafka's security protocols.
const (
	plaintext     = "PLAINTEXT"
	ssl           = "SSL"
	saslPlaintext = "SASL_PLAINTEXT"
	saslSSL       = "SASL_SSL"
)

var securityProtocols = []string{plaintext, ssl, saslPlaintext, saslSSL}

// Protocol returns the security protocol of a client listener, or "" if it has none. Without an entry in
// listener.security.protocol.map, KAFKA uses PLAINTEXT, and a listener with the name of a protocol uses that protocol.
func (c *Config) Protocol(listener string) string {
	switch {
	case c.Protocols[listener] != "":
		return c.Protocols[listener]
	case listener == KafkaListener:
		return plaintext
	case slices.Contains(securityProtocols, listener):
		return listener
	}
	return ""
}

func (c *Config) usesTLS(listener string) bool { return strings.HasSuffix(c.Protocol(listener), ssl) }

func (c *Config) usesSASL(listener string) bool {
	return strings.HasPrefix(c.Protocol(listener), "SASL_")
}

// identifiesClients reports whether clients of a listener can have another principal than the anonymous user.
func (c *Config) identifiesClients(listener string) bool {
	return c.usesSASL(listener) || c.usesTLS(listener) && c.clientAuth(listener) != certs.AuthNone
}

// clientListeners returns the listeners for Kafka clients.
func (c *Config) clientListeners() []image.Listener {
	return slices.DeleteFunc(slices.Clone(c.Listeners), func(l image.Listener) bool { return !image.IsClientListener(l.Name) })
}

// registeredListeners returns the advertised listeners, with the security protocols of the client listeners.
func (c *Config) registeredListeners() []image.Listener {
	out := slices.Clone(c.AdvertisedListeners)
	for i, l := range out {
		if image.IsClientListener(l.Name) {
			out[i].SecurityProtocol = c.Protocol(l.Name)
		}
	}
	return out
}

// checkClientListeners returns an error if a client listener would be less secure than its settings suggest.
func (c *Config) checkClientListeners() error {
	listeners := c.clientListeners()
	if l, ok := c.Listener(GRPCListener); ok && c.controllerUsesSASL() {
		listeners = append(listeners, l)
	}
	anySASL := slices.ContainsFunc(listeners, func(l image.Listener) bool { return c.usesSASL(l.Name) })
	for _, l := range listeners {
		cfg := c.sasl(l.Name)
		_, hasOwnMechanisms := c.ofListener(l.Name, "sasl.enabled.mechanisms")
		switch {
		case c.Protocol(l.Name) == "":
			return fmt.Errorf("listeners: %s has no security protocol; add %[1]s:PLAINTEXT to listener.security.protocol.map, or %[1]s:SASL_SSL", l.Name)
		case c.usesSASL(l.Name):
			if err := cfg.Validate(); err != nil {
				return fmt.Errorf("listener %s uses SASL: %w", l.Name, err)
			}
		case len(cfg.Mechanisms) > 0 && (hasOwnMechanisms || !anySASL):
			return fmt.Errorf("sasl.enabled.mechanisms is set, but listener %s does not use SASL; add %[1]s:SASL_SSL to listener.security.protocol.map", l.Name)
		}
		for _, m := range []string{sasl.Plain, sasl.OAuthBearer} {
			if c.exposesLogins(l) && slices.Contains(cfg.Mechanisms, m) {
				return fmt.Errorf("listener %s on %s has no TLS, so %s would send secrets unencrypted; "+
					"set %[1]s:SASL_SSL in listener.security.protocol.map, or remove %[3]s from sasl.enabled.mechanisms", l.Name, Address(l), m)
			}
		}
	}
	return nil
}

// exposesLogins reports whether other machines can read the logins of a listener.
func (c *Config) exposesLogins(l image.Listener) bool {
	return c.Protocol(l.Name) == saslPlaintext && !isLoopback(l.Host)
}

// sasl returns the SASL settings of a listener.
func (c *Config) sasl(listener string) *sasl.Config {
	v := c.ListenerValues(listener)
	return &sasl.Config{
		Mechanisms:      splitList(v.Text("sasl.enabled.mechanisms")),
		SessionMax:      v.Duration("connections.max.reauth.ms"),
		FailureDelay:    v.Duration("connection.failed.authentication.delay.ms"),
		RequestBytesMax: int(v.Int("sasl.server.max.receive.size")),
		Tokens: sasl.TokenConfig{
			KeySetURL:    v.Text("sasl.oauthbearer.jwks.endpoint.url"),
			Issuer:       v.Text("sasl.oauthbearer.expected.issuer"),
			Audiences:    splitList(v.Text("sasl.oauthbearer.expected.audience")),
			SubjectClaim: v.Text("sasl.oauthbearer.sub.claim.name"),
			ClockSkew:    v.Duration("sasl.oauthbearer.clock.skew.seconds"),
		},
	}
}

// brokerListeners returns the configuration of the broker's client listeners, and opens their certificates.
func (o RunOptions) brokerListeners() (out []broker.ClientListener, err error) {
	c := o.Config
	for _, l := range c.clientListeners() {
		listener := broker.ClientListener{Name: l.Name, Address: Address(l)}
		if c.usesTLS(l.Name) {
			if listener.TLS, err = o.certificates.open(l.Name); err != nil {
				return nil, err
			}
		}
		if c.usesSASL(l.Name) {
			listener.SASL = o.saslOf(l.Name)
		}
		out = append(out, listener)
	}
	return out, nil
}

// saslOf returns the SASL settings of a listener that uses SASL. It logs a warning if other machines can read the logins.
func (o RunOptions) saslOf(listener string) *sasl.Config {
	if l, _ := o.Config.Listener(listener); o.Config.exposesLogins(l) {
		o.Logger.Warn("the listener has no TLS: an attacker on the network can guess passwords offline and take over connections",
			"listener", l.Name, "action", "set "+l.Name+":SASL_SSL in listener.security.protocol.map")
	}
	return o.Config.sasl(listener)
}
