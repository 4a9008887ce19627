package replica

// This file keeps the names of release 0.1.0 that have moved or changed.

type (
	// Deprecated: Use [FetchRequest].
	ReadRequest = FetchRequest
	// Deprecated: Use [FetchResult].
	ReadResult = FetchResult
)
