package envtest

import (
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/env/faultenv"
)

// This file keeps the names of release 0.1.0. The code has moved to internal/env/faultenv.

type (
	// Clock is a clock that a test can move.
	Clock = faultenv.Clock
	// FS is a file system that applies the rules of a Faults.
	FS = faultenv.FS
	// Faults holds the rules for calls that fail or wait.
	Faults = faultenv.Faults
	// Rule selects calls and describes their fault.
	Rule = faultenv.Rule
	// Network is a network in memory whose links can be cut and delayed.
	Network = faultenv.Network
)

// ErrFault is the default error of a Rule.
var ErrFault = faultenv.ErrFault

// NewClock returns a clock with the current time.
func NewClock() *Clock { return faultenv.NewClock() }

// NewFS returns a file system that applies faults to the calls of inner.
func NewFS(inner env.FS, faults *Faults) *FS { return faultenv.NewFS(inner, faults) }

// NewFaults returns an empty set of rules.
func NewFaults() *Faults { return faultenv.NewFaults() }

// NewNetwork returns a network without hosts.
func NewNetwork() *Network { return faultenv.NewNetwork() }
