package model

// This file keeps the names of release 0.1.0 that have moved or changed.

const (
	// Deprecated: Use [MinISRNotReturned].
	MinISRNotTold = MinISRNotReturned
)
