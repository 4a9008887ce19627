package kafka

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/broker/sasl"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/security"
)

const (
	// loginRequestsMax limits the requests of one login. Clients need up to 5: ApiVersions twice, SaslHandshake, and
	// SaslAuthenticate twice.
	loginRequestsMax = 8
	// withdrawalInterval is the time between two searches for sessions whose credential was withdrawn.
	withdrawalInterval = time.Second
)

// Error messages for clients.
const (
	saslUnavailable = "this listener does not use SASL: set the client's security.protocol to PLAINTEXT or SSL"
	saslComplete    = "the connection is already authenticated"
	// saslFailed is the same for every cause, so it does not reveal which users exist.
	saslFailed = "Authentication failed"
)

// loginState is the state of a connection in the SASL protocol (KIP-43, KIP-152). Re-authentication (KIP-368) leads
// from loggedIn back to awaitingMessage.
type loginState int8

const (
	awaitingHandshake loginState = iota // ApiVersions and SaslHandshake are allowed
	awaitingMessage                     // SaslAuthenticate is allowed
	loggedIn                            // all requests are allowed; the only state on a listener without SASL
	loginFailed                         // no request is allowed
)

// login is the progress of a connection's authentication. Only the goroutine that reads the connection uses it.
type login struct {
	state     loginState
	requests  int
	mechanism string
	// exchange is nil in the state awaitingMessage if the login has failed, and the client must acknowledge the failure.
	exchange sasl.Exchange
}

// checkLogin checks that a request is allowed in the state of the login, before its body is parsed. It returns the
// reason for closing the connection, or "".
func (c *conn) checkLogin(h header) string {
	key, allowed := kmsg.Key(h.key), false
	switch c.login.state {
	case loggedIn:
		if s := c.session.Load(); s != nil && !s.Expires.IsZero() && key != kmsg.SASLHandshake && c.s.clock.Now().After(s.Expires) {
			c.warn(reasonExpired, "principal", s.Principal, "action", "use a client that re-authenticates, or raise connections.max.reauth.ms")
			return reasonExpired
		}
		return ""
	case loginFailed:
		return reasonLogin
	case awaitingHandshake:
		allowed = key == kmsg.ApiVersions || key == kmsg.SASLHandshake
	case awaitingMessage:
		allowed = key == kmsg.SASLAuthenticate
	}
	if c.login.requests++; !allowed || c.login.requests > loginRequestsMax {
		c.auditFailure(&sasl.Failure{Reason: "unexpected request before the end of the login"})
		c.warn(reasonLogin, "api", apiName(h.key), "action", "set the client's security.protocol to SASL_SSL or SASL_PLAINTEXT, as this listener has it")
		return reasonLogin
	}
	return ""
}

// saslHandshake starts a login or a re-authentication. Errors, of which all but the first close the connection:
//   - ILLEGAL_SASL_STATE: the listener does not use SASL, or the client has a session that never expires.
//   - UNSUPPORTED_VERSION: version 0, after which the client would send its messages without Kafka's request headers.
//   - UNSUPPORTED_SASL_MECHANISM: the mechanism is not enabled, or differs from the mechanism of the session.
func (s *Server) saslHandshake(r *request) {
	c, mechanism := r.conn, r.body.(*kmsg.SASLHandshakeRequest).Mechanism
	resp := response[*kmsg.SASLHandshakeResponse](r)
	session := c.session.Load()
	if c.listener.SASL == nil || session != nil && session.Expires.IsZero() {
		resp.ErrorCode, resp.SupportedMechanisms = kerr.IllegalSaslState.Code, []string{}
		s.warnOf(r, c.whyNoLogin())
		r.reply(resp)
		return
	}
	resp.SupportedMechanisms = c.listener.SASL.Config().Mechanisms
	exchange, enabled := c.listener.SASL.Begin(mechanism)
	var why string
	switch {
	case r.version == 0:
		resp.ErrorCode, why = kerr.UnsupportedVersion.Code, "SaslHandshake version 0 is not supported"
	case !enabled:
		resp.ErrorCode, why = kerr.UnsupportedSaslMechanism.Code, "the mechanism is not in sasl.enabled.mechanisms"
	case session != nil && mechanism != c.login.mechanism:
		resp.ErrorCode, why = kerr.UnsupportedSaslMechanism.Code, "re-authentication cannot change the mechanism"
	default:
		c.login.state, c.login.mechanism, c.login.exchange = awaitingMessage, mechanism, exchange
		r.reply(resp)
		return
	}
	c.auditFailure(&sasl.Failure{Reason: why})
	c.refuseLogin(r, resp)
}

// saslAuthenticate passes one message of the client to the mechanism. Errors:
//   - ILLEGAL_SASL_STATE: no login is in progress.
//   - SASL_AUTHENTICATION_FAILED: the login has failed. The connection is closed.
func (s *Server) saslAuthenticate(r *request) {
	c := r.conn
	resp := response[*kmsg.SASLAuthenticateResponse](r)
	resp.SASLAuthBytes = []byte{}
	switch {
	case c.login.state != awaitingMessage:
		resp.ErrorCode, resp.ErrorMessage = kerr.IllegalSaslState.Code, new(c.whyNoLogin())
		s.warnOf(r, c.whyNoLogin())
		r.reply(resp)
	case c.login.exchange != nil && c.step(r, resp):
		r.reply(resp)
	default:
		resp.ErrorCode, resp.ErrorMessage = kerr.SaslAuthenticationFailed.Code, new(saslFailed)
		c.refuseLogin(r, resp)
	}
}

// step runs one step of the mechanism. It reports whether it has written a reply for the client to resp.
func (c *conn) step(r *request, resp *kmsg.SASLAuthenticateResponse) bool {
	message := r.body.(*kmsg.SASLAuthenticateRequest).SASLAuthBytes
	reply, session, failure := c.login.exchange.Step(c.ctx, c.s.backend.Metadata.Image(), string(message))
	if previous := c.session.Load(); session != nil && previous != nil && session.Principal != previous.Principal {
		reply, failure = "", &sasl.Failure{Reason: "re-authentication cannot change the principal"}
	}
	resp.SASLAuthBytes = []byte(reply)
	switch {
	case failure != nil:
		c.auditFailure(failure)
		c.login.exchange = nil
		return reply != ""
	case session != nil:
		if !session.Expires.IsZero() {
			resp.SessionLifetimeMillis = max(1, session.Expires.Sub(c.s.clock.Now()).Milliseconds())
		}
		c.session.Store(session)
		c.completeLogin(session.Principal, c.login.mechanism)
	}
	return true
}

func (c *conn) whyNoLogin() string {
	if c.listener.SASL == nil {
		return saslUnavailable
	}
	return saslComplete
}

// refuseLogin sends the last response of a connection. The delay slows down the guessing of passwords. It starts at the
// arrival of the request, so the time of the response does not reveal how much work the check needed.
func (c *conn) refuseLogin(r *request, resp kmsg.Response) {
	c.login.state = loginFailed
	env.Sleep(c.ctx, c.listener.SASL.Config().FailureDelay-c.s.clock.Now().Sub(r.arrived))
	r.complete(answer{append: func(out *output) { out.buf = appendResponse(out.buf, r.correlationID, resp) }, hangUp: reasonLogin})
}

// auditFailure counts a failed login and writes it to the audit log.
func (c *conn) auditFailure(f *sasl.Failure) {
	caller := c.caller
	if f.User != "" {
		caller.Principal = security.UserPrefix + f.User
	}
	c.s.metrics.logins.WithLabelValues(c.listener.Name, resultRefused).Inc()
	c.s.cfg.Audit.LoginRefused(caller, c.login.mechanism, f.Reason)
}

// closeWithdrawn closes each connection of a listener when its credential is removed or replaced, until ctx ends.
func (s *Server) closeWithdrawn(ctx context.Context, listener string) {
	for env.Sleep(ctx, withdrawalInterval) {
		for _, c := range s.connections() {
			// The image is read after the session, so it is not older than the image that the login used.
			if session := c.session.Load(); c.listener.Name == listener && session != nil && session.IsWithdrawn(s.backend.Metadata.Image()) {
				s.warnings.Warn(reasonWithdrawn+session.Principal, "kafka connection closed", "peer", c.peer, "reason", reasonWithdrawn, "principal", session.Principal)
				c.close(reasonWithdrawn)
			}
		}
	}
}
