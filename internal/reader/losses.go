package reader

import (
	"strings"

	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// addLosses adds the unconfirmed losses of a partition to its description and to the reason why it is not healthy.
func addLosses(losses []image.Loss, pd *controllerpb.PartitionDescription) {
	for _, l := range losses {
		pd.Losses = append(pd.Losses, l.Record())
		pd.Reason = strings.TrimPrefix(pd.Reason+"; acknowledged records were lost: "+l.String(), "; ")
	}
}
