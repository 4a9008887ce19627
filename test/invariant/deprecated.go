package invariant

import (
	"slices"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/chaos/invariant"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// This file keeps the names of release 0.1.0. The code has moved to internal/chaos/invariant.

type (
	// Predicate is a rule for one image.
	Predicate = invariant.Predicate
	// Transition is a rule for two successive images.
	Transition = invariant.Transition
)

var (
	// Always contains the rules that hold for every image.
	Always = slices.Concat(invariant.Always, invariant.Derived)
	// AtRest contains the rules that hold when the active controller has no work left.
	AtRest = invariant.AtRest
	// Steps contains the rules for two successive images.
	Steps = invariant.Steps
)

// Candidates returns the brokers that can become the leader of a partition without a loss of records.
func Candidates(p image.Partition) []image.BrokerID { return invariant.Candidates(p) }

// Image checks the rules that hold for every image.
func Image(im *image.Image) error { return invariant.Image(im) }

// Rest is like Image, and also checks the rules in AtRest.
func Rest(im *image.Image) error { return invariant.Rest(im) }

// SnapshotRoundTrip checks that the records of an image load as the same image.
func SnapshotRoundTrip(im *image.Image) error { return invariant.SnapshotRoundTrip(im) }

// IndexesEqualRecomputation checks the indexes of an image against its partitions.
func IndexesEqualRecomputation(im *image.Image) error { return invariant.IndexesEqualRecomputation(im) }

// Record checks the change that one record has made.
func Record(old, new *image.Image, r *metadatapb.Record) error { return invariant.Record(old, new, r) }

// Step checks the rules in Steps.
func Step(old, new *image.Image) error { return invariant.Step(old, new) }

// EpochsMonotonic checks that no epoch has decreased.
func EpochsMonotonic(old, new *image.Image) error { return invariant.EpochsMonotonic(old, new) }
