package bench

import (
	"fmt"
	"testing"
	"time"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/acl"
	"github.com/quorate/quorate/internal/security/acl/acltest"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// BenchmarkAuthorizeRequest measures the checks for one Produce request in microseconds. It is the worst case for 100
// partitions: each belongs to another topic, and all 10,000 ACLs belong to the client.
func BenchmarkAuthorizeRequest(b *testing.B) {
	caller := security.Caller{Principal: "User:alice"}
	d, offset := image.Empty().Fork(), image.NoOffset
	var topics []string
	for i := range 5000 {
		for _, e := range acltest.Parse(caller.Principal, fmt.Sprintf("allow write topic team%d-*; deny write topic team%[1]d-keys", i)) {
			offset++
			if err := d.Replay(offset, &metadatapb.Record{Kind: &metadatapb.Record_Acl{Acl: image.ACLRecord(e)}}); err != nil {
				b.Fatal(err)
			}
		}
		if i%50 == 0 {
			topics = append(topics, fmt.Sprintf("team%d-orders", i))
		}
	}
	im := d.Seal(offset, 0)
	measure := func(a *security.Authorizer) float64 {
		took := make([]float64, 1000)
		for i := range took {
			began := time.Now()
			access := a.Access(im, caller, "Produce")
			err := access.Admit()
			for k := 0; k < len(topics) && err == nil; k++ {
				err = access.Check(acl.Topic, topics[k])
			}
			if took[i] = microseconds(time.Since(began)); err != nil {
				b.Fatal(err)
			}
		}
		return Median(took)
	}
	var rounds Rounds
	for b.Loop() {
		rounds.Add(measure(security.NewAuthorizer(acl.Policy{SuperUsers: []string{"User:admin"}}, nil)), measure(nil))
	}
	rounds.Report(b)
}
