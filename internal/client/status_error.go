package client

import (
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// NoStatusError is returned for an address at which no controller of this cluster has answered a NodeStatus request.
type NoStatusError struct {
	// Reason is the second part of a sentence that begins with the address, such as "does not answer". It may also
	// contain the next step.
	Reason string
	// Err is gRPC's error. It is nil if a controller of another cluster has answered.
	Err error
}

func (e *NoStatusError) Error() string { return "client: " + e.Reason }

// Unwrap returns gRPC's error.
func (e *NoStatusError) Unwrap() error { return e.Err }

const silent = "does not answer"

// reasonOf returns the value of [NoStatusError].Reason for a failed request. dial is the result of connecting to the
// address.
func reasonOf(dial dialOutcome, err error) string {
	switch r := dial.result; {
	case status.Code(err) == codes.PermissionDenied:
		return "refuses: " + status.Convert(err).Message()
	case r == dialNoTLS:
		return "cannot be used: " + dial.err.Error()
	case r == dialRefused:
		return silent + ": nothing listens there"
	case r == dialUnknownHost:
		return silent + ": the name is not known"
	case r == dialForeign:
		return "accepts connections, but requires TLS or is not a GRPC listener: check the TLS options and the port"
	case r == dialSpeaks && status.Code(err) == codes.Unimplemented:
		return "answers, but is not a Quorate node: check the port"
	}
	return silent
}
