package coordinator

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/quorate/quorate/broker/coordinator/machine"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// sizeError means that records do not fit into one batch.
type sizeError struct{ machine.TooLarge }

func (e *sizeError) Error() string {
	return fmt.Sprintf("a batch of %d bytes is larger than max.message.bytes", e.Bytes)
}

func (e *sizeError) Unwrap() error { return kerr.RecordListTooLarge }

// appendError returns the error for a client whose request could not be appended. It is the same as in Kafka. After
// COORDINATOR_NOT_AVAILABLE and NOT_COORDINATOR, clients find the coordinator again and repeat the request.
func appendError(err error) error {
	switch refused := kerr.TypedErrorForCode(controllerpb.KafkaCode(err)); refused {
	case kerr.UnknownTopicOrPartition, kerr.RequestTimedOut, kerr.NotEnoughReplicas, kerr.NotEnoughReplicasAfterAppend:
		return kerr.CoordinatorNotAvailable
	case kerr.NotLeaderForPartition, kerr.FencedLeaderEpoch, kerr.KafkaStorageError, kerr.NotCoordinator:
		return kerr.NotCoordinator
	case kerr.MessageTooLarge, kerr.RecordListTooLarge:
		return kerr.UnknownServerError
	default:
		return refused // for example INVALID_PRODUCER_EPOCH
	}
}
