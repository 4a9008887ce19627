package envtest

import "github.com/quorate/quorate/internal/env/faultenv"

type (
	// Damage is a way to damage a file.
	Damage = faultenv.Damage
	// LinkRule describes the faults of the connections between two hosts.
	LinkRule = faultenv.LinkRule
	// Loss counts what a power loss has discarded.
	Loss = faultenv.Loss
)
