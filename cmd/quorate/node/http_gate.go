package node

import (
	"context"
	"net/http"
	"time"

	"github.com/quorate/quorate/broker/sasl"
	"github.com/quorate/quorate/cmd/quorate/console"
	"github.com/quorate/quorate/cmd/quorate/inspect"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/certs"
	"github.com/quorate/quorate/internal/security/secret"
)

const (
	// httpLoginTimeout limits the wait while the passwords of other requests are checked.
	httpLoginTimeout = 10 * time.Second
	// httpFailureDelay is the time before the answer to a wrong password.
	httpFailureDelay = 100 * time.Millisecond
)

// httpGate authenticates and authorizes every request of the HTTP listener. The pattern that a request matches in mux
// selects its row in the table of rights, so a pattern without a row is refused.
type httpGate struct {
	mux *http.ServeMux
	// image returns the node's current metadata.
	image      func() *image.Image
	authorizer *security.Authorizer
	audit      *security.Audit
	// passwords is nil without http.authentication. Every caller is then anonymous.
	passwords *sasl.Passwords
}

func (g *httpGate) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	_, pattern := g.mux.Handler(r)
	conn, im := connOf(r), g.image()
	v := console.Viewer{Caller: security.Caller{Principal: security.Anonymous, Address: security.AddressOf(conn.conn.RemoteAddr()), Listener: HTTPListener}}
	rights, _ := security.RightsOf(pattern)
	if g.passwords != nil && !g.authenticate(r, im, &v) && !rights.Open {
		g.audit.Refused(v.Caller, pattern, "the request has no valid certificate or password")
		w.Header().Set("WWW-Authenticate", `Basic realm="Quorate", charset="UTF-8"`)
		refuseHTTP(w, http.StatusUnauthorized, "Authentication failed")
		return
	}
	v.Access = g.authorizer.Access(im, v.Caller, pattern)
	if err := v.Access.Admit(); err != nil {
		refuseHTTP(w, http.StatusForbidden, err.Error())
		return
	}
	if rights.Open {
		w.Header().Set("Connection", "close") // otherwise any peer could use all cores with pipelined requests
	} else {
		conn.busy.Store(true)
		defer conn.busy.Store(false)
	}
	g.mux.ServeHTTP(w, r.WithContext(console.WithViewer(r.Context(), v)))
}

// refuseHTTP answers with an error and closes the connection, so that the server does not wait for the request's body.
func refuseHTTP(w http.ResponseWriter, status int, message string) {
	w.Header().Set("Connection", "close")
	http.Error(w, message, status)
}

// authenticate reports whether a request has the valid password (RFC 7617) or the certificate of a user, and stores the
// user in v. As on a listener with SASL, the password takes precedence.
func (g *httpGate) authenticate(r *http.Request, im *image.Image, v *console.Viewer) bool {
	if user, password, ok := r.BasicAuth(); ok {
		r.Header.Del("Authorization") // no handler may store or forward it
		return g.logIn(r.Context(), im, inspect.Login{User: user, Password: secret.New([]byte(password))}, v)
	}
	peer := certs.PeerOf(connOf(r).conn)
	if peer.Node != (security.Node{}) && !g.authorizer.IsSuperUser(peer.Principal) {
		return false // a node is not a user
	}
	v.Caller.Principal = peer.Principal
	return peer.Principal != security.Anonymous
}

func (g *httpGate) logIn(ctx context.Context, im *image.Image, login inspect.Login, v *console.Viewer) bool {
	const mechanism = "HTTP Basic"
	ctx, cancel := context.WithTimeout(ctx, httpLoginTimeout)
	defer cancel()
	delayed := time.After(httpFailureDelay) // starts before the check, whose duration depends on the user
	if failure := g.passwords.Check(ctx, im, login.User, login.Password); failure != nil {
		claimed := v.Caller
		if failure.User != "" {
			claimed.Principal = security.UserPrefix + failure.User
		}
		g.audit.LoginRefused(claimed, mechanism, failure.Reason)
		<-delayed // ignores ctx: a client can cancel it with a half-close and still read the response
		return false
	}
	v.Caller.Principal, v.Login = security.UserPrefix+login.User, login
	if g.authorizer.IsSuperUser(v.Caller.Principal) {
		g.audit.Login(v.Caller, mechanism)
	}
	return true
}
