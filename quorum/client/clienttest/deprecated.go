package clienttest

import (
	"testing"

	"github.com/quorate/quorate/internal/client/clienttest"
)

// This file keeps the names of release 0.1.0. The code has moved to internal/client/clienttest.

type (
	// Controller is a gRPC server that calls Handlers.
	Controller = clienttest.Controller
	// Handlers contains one function for each method of a controller.
	Handlers = clienttest.Handlers
)

// Start starts a controller. It stops when the test ends.
func Start(t testing.TB, h Handlers) *Controller { return clienttest.Start(t, h) }

// Silent returns the address of a listener that accepts connections and never responds.
func Silent(t testing.TB) string { return clienttest.Silent(t) }
