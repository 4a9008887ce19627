package console

import (
	"context"

	"github.com/quorate/quorate/cmd/quorate/inspect"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/acl"
)

// Viewer is the sender of a request that the HTTP listener has admitted. The zero value may see everything.
type Viewer struct {
	Caller security.Caller
	// Access is nil if the node enforces no ACLs.
	Access *security.Access
	// Login is set if the viewer has sent a valid password. The console logs in to the brokers with it.
	Login inspect.Login
}

type viewerKey struct{}

// WithViewer returns a context for a request of the viewer.
func WithViewer(ctx context.Context, v Viewer) context.Context {
	return context.WithValue(ctx, viewerKey{}, v)
}

// ViewerOf returns the viewer that [WithViewer] stored in the context, or the zero value.
func ViewerOf(ctx context.Context) Viewer {
	v, _ := ctx.Value(viewerKey{}).(Viewer)
	return v
}

// MayDescribe reports whether the viewer has the right DESCRIBE on a resource.
func (v Viewer) MayDescribe(t acl.ResourceType, name string) bool {
	return v.Access == nil || v.Access.Allows(acl.Describe, t, name)
}
