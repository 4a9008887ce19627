package broker

import (
	"github.com/quorate/quorate/broker/lifecycle"
	"github.com/quorate/quorate/broker/metadata"
)

// This file keeps the names of release 0.1.0 that have moved or changed.

type (
	// Deprecated: Use [lifecycle.State].
	State = lifecycle.State
)

const (
	// Deprecated: Use [lifecycle.NotRunning].
	StateNotRunning = lifecycle.NotRunning
	// Deprecated: Use [lifecycle.Starting].
	StateStarting = lifecycle.Starting
	// Deprecated: Use [lifecycle.Recovery].
	StateRecovery = lifecycle.Recovery
	// Deprecated: Use [lifecycle.Running].
	StateRunning = lifecycle.Running
	// Deprecated: Use [lifecycle.PendingControlledShutdown].
	StatePendingControlledShutdown = lifecycle.PendingControlledShutdown
	// Deprecated: Use [lifecycle.ShuttingDown].
	StateShuttingDown = lifecycle.ShuttingDown
)

var (
	// Deprecated: Use [metadata.ErrDiverged].
	ErrDiverged = metadata.ErrDiverged
	// Deprecated: Use [metadata.ErrForeignCluster].
	ErrForeignCluster = metadata.ErrForeignCluster
	// Deprecated: Use [metadata.ErrLogBroken].
	ErrLogBroken = metadata.ErrLogBroken
	// Deprecated: Use [metadata.ErrNewLineage].
	ErrNewLineage = metadata.ErrNewLineage
	// Deprecated: Use [metadata.ErrOldLineage].
	ErrOldLineage = metadata.ErrOldLineage
	// Deprecated: Use [metadata.ErrSnapshotOld].
	ErrSnapshotOld = metadata.ErrSnapshotOld
	// Deprecated: Use [metadata.ErrStopped].
	ErrStopped = metadata.ErrStopped
	// Deprecated: Use [metadata.ErrStreamBehind].
	ErrStreamBehind = metadata.ErrStreamBehind
	// Deprecated: Use [metadata.ErrStreamGap].
	ErrStreamGap = metadata.ErrStreamGap
	// Deprecated: Use [metadata.ErrStreamSilent].
	ErrStreamSilent = metadata.ErrStreamSilent
)

// clientListeners returns ClientListeners and, if KafkaAddress is set, the listener that this field describes.
func (c *Config) clientListeners() []ClientListener {
	if c.KafkaAddress == "" {
		return c.ClientListeners
	}
	return append([]ClientListener{{Name: "KAFKA", Address: c.KafkaAddress}}, c.ClientListeners...)
}
