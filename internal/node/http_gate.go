package node

import (
	"context"
	"net/http"
	"time"

	"github.com/quorate/quorate/broker/sasl"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/acl"
	"github.com/quorate/quorate/internal/security/certs"
	"github.com/quorate/quorate/internal/security/secret"
)

const (
	// httpLoginTimeout limits the wait while the passwords of other requests are checked.
	httpLoginTimeout = 10 * time.Second
	// httpFailureDelay is the time before the answer to a wrong password.
	httpFailureDelay = 100 * time.Millisecond
)

// Viewer is the sender of a request that the HTTP listener has admitted.
type Viewer struct {
	Caller security.Caller
	// Access is nil if the node enforces no ACLs.
	Access *security.Access
	// User and Password are set if the request had a valid password.
	User     string
	Password secret.Secret
}

type viewerKey struct{}

// ViewerOf returns the viewer in the context of a request.
func ViewerOf(ctx context.Context) Viewer {
	v, _ := ctx.Value(viewerKey{}).(Viewer)
	return v
}

func (v Viewer) mayDescribe(t acl.ResourceType, name string) bool {
	return v.Access == nil || v.Access.Allows(acl.Describe, t, name)
}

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
	v := Viewer{Caller: security.Caller{Principal: security.Anonymous, Address: security.AddressOf(conn.conn.RemoteAddr()), Listener: HTTPListener}}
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
	g.mux.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), viewerKey{}, v)))
}

// refuseHTTP answers with an error and closes the connection, so that the server does not wait for the request's body.
func refuseHTTP(w http.ResponseWriter, status int, message string) {
	w.Header().Set("Connection", "close")
	http.Error(w, message, status)
}

// authenticate reports whether a request has the valid password (RFC 7617) or the certificate of a user, and stores the
// user in v. As on a listener with SASL, the password takes precedence.
func (g *httpGate) authenticate(r *http.Request, im *image.Image, v *Viewer) bool {
	if user, password, ok := r.BasicAuth(); ok {
		r.Header.Del("Authorization") // no handler may store or forward it
		return g.logIn(r.Context(), im, user, secret.New([]byte(password)), v)
	}
	peer := certs.PeerOf(connOf(r).conn)
	if peer.Node != (security.Node{}) && !g.authorizer.IsSuperUser(peer.Principal) {
		return false // a node is not a user
	}
	v.Caller.Principal = peer.Principal
	return peer.Principal != security.Anonymous
}

func (g *httpGate) logIn(ctx context.Context, im *image.Image, user string, password secret.Secret, v *Viewer) bool {
	const mechanism = "HTTP Basic"
	ctx, cancel := context.WithTimeout(ctx, httpLoginTimeout)
	defer cancel()
	delayed := time.After(httpFailureDelay) // starts before the check, whose duration depends on the user
	if failure := g.passwords.Check(ctx, im, user, password); failure != nil {
		claimed := v.Caller
		if failure.User != "" {
			claimed.Principal = security.UserPrefix + failure.User
		}
		g.audit.LoginRefused(claimed, mechanism, failure.Reason)
		<-delayed // ignores ctx: a client can cancel it with a half-close and still read the response
		return false
	}
	v.Caller.Principal, v.User, v.Password = security.UserPrefix+user, user, password
	if g.authorizer.IsSuperUser(v.Caller.Principal) {
		g.audit.Login(v.Caller, mechanism)
	}
	return true
}
