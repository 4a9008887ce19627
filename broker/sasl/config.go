package sasl

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
)

// Names of the mechanisms.
const (
	ScramSHA256 = "SCRAM-SHA-256"
	ScramSHA512 = "SCRAM-SHA-512"
	Plain       = "PLAIN"
	OAuthBearer = "OAUTHBEARER"
)

var mechanisms = []string{ScramSHA512, ScramSHA256, Plain, OAuthBearer}

// Config configures the logins of one listener. Start from [DefaultConfig].
type Config struct {
	// Mechanisms are the enabled mechanisms, at least one (sasl.enabled.mechanisms).
	Mechanisms []string
	// SessionMax is the time after which a client must authenticate again (connections.max.reauth.ms, KIP-368). 0 means
	// never. Default 1 h.
	SessionMax time.Duration
	// FailureDelay is the time from the last message of a failed login to its response
	// (connection.failed.authentication.delay.ms). Default 100 ms.
	FailureDelay time.Duration
	// RequestBytesMax limits the size of a request during a login (sasl.server.max.receive.size). Default 32 KiB.
	RequestBytesMax int
	// Tokens is used if OAUTHBEARER is enabled.
	Tokens TokenConfig
}

// TokenConfig specifies which JSON Web Tokens are valid (sasl.oauthbearer.*, KIP-768).
type TokenConfig struct {
	// KeySetURL is the https: or file: address of the provider's JSON Web Key Set.
	KeySetURL string
	// Issuer is the required value of the claim iss.
	Issuer string
	// Audiences are the values of which the claim aud must contain at least one.
	Audiences []string
	// SubjectClaim is the claim that contains the user name. Default sub.
	SubjectClaim string
	// ClockSkew is the tolerated difference between the clocks of the provider and the broker. Default 30 s.
	ClockSkew time.Duration
	// Transport fetches the key set. Nil means the network of the node, with the CAs of the operating system.
	Transport http.RoundTripper
}

// DefaultConfig returns the default values for a listener with these mechanisms.
func DefaultConfig(mechanisms ...string) Config {
	return Config{
		Mechanisms: mechanisms, SessionMax: time.Hour, FailureDelay: 100 * time.Millisecond, RequestBytesMax: 32 << 10,
		Tokens: TokenConfig{SubjectClaim: "sub", ClockSkew: 30 * time.Second},
	}
}

// Validate returns an error that names the first missing or invalid setting.
func (c *Config) Validate() error {
	if len(c.Mechanisms) == 0 {
		return fmt.Errorf("sasl.enabled.mechanisms is not set; set it to one or more of %s", strings.Join(mechanisms, ", "))
	}
	for _, m := range c.Mechanisms {
		if !slices.Contains(mechanisms, m) {
			return fmt.Errorf("sasl.enabled.mechanisms contains %q; use %s", m, strings.Join(mechanisms, ", "))
		}
	}
	if c.RequestBytesMax <= 0 {
		return fmt.Errorf("sasl.server.max.receive.size must be more than 0, is %d", c.RequestBytesMax)
	}
	if slices.Contains(c.Mechanisms, OAuthBearer) {
		return c.Tokens.validate()
	}
	return nil
}

func (c *TokenConfig) validate() error {
	// The error does not quote the address, because it may contain a password.
	u, err := url.Parse(c.KeySetURL)
	switch {
	case err != nil || u.User != nil || !(u.Scheme == "https" && u.Host != "" || u.Scheme == "file" && u.Host == "" && u.Path != ""):
		return errors.New("OAUTHBEARER needs sasl.oauthbearer.jwks.endpoint.url; set it to the provider's key set, as https://HOST/PATH or file:/PATH")
	case c.Issuer == "":
		return errors.New("OAUTHBEARER needs sasl.oauthbearer.expected.issuer; set it to the claim iss of the provider's tokens")
	case len(c.Audiences) == 0:
		return errors.New("OAUTHBEARER needs sasl.oauthbearer.expected.audience; set it to the claim aud of the tokens for this cluster")
	case c.SubjectClaim == "":
		return errors.New("OAUTHBEARER needs sasl.oauthbearer.sub.claim.name; set it to the claim with the user name")
	}
	return nil
}
