package bench

import (
	"fmt"
	"net/netip"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/acl"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
	"github.com/quorate/quorate/test/cluster"
)

// BenchmarkAuthorize measures the CPU time in µs that the authorizer needs for a Produce request. Each of its 100
// partitions belongs to another topic, which is the worst case. The reference is a loop over all ACLs.
func BenchmarkAuthorize(b *testing.B) {
	b.Run("10k", func(b *testing.B) { benchmarkAuthorize(b, 10_000) })
	b.Run("100k", func(b *testing.B) { benchmarkAuthorize(b, 100_000) })
}

func benchmarkAuthorize(b *testing.B, acls int) {
	const topicsInRequest, requests = 100, 2000
	caller := security.Caller{Principal: "User:service-0", Address: netip.MustParseAddr("10.1.2.3")}
	d := image.Empty().Fork()
	var topics []string
	for i := range acls {
		// A tenth of the ACLs belongs to the caller, another tenth to all users, and a third are prefixes.
		e := acl.Entry{Type: acl.Topic, Name: fmt.Sprintf("team-%d.events-%d", i%97, i), Pattern: acl.Literal,
			Principal: fmt.Sprint("User:service-", i%10), Host: "10.0.0.0/8", Operation: acl.Write, Permission: acl.Allow}
		if i%10 == 1 {
			e.Principal, e.Operation, e.Permission = acl.AllUsers, acl.Delete, acl.Deny
		}
		if i%3 == 0 {
			e.Pattern = acl.Prefixed
		}
		if i%(acls/topicsInRequest) == 0 {
			topics = append(topics, e.Name)
		}
		if err := d.Replay(0, &metadatapb.Record{Kind: &metadatapb.Record_Acl{Acl: image.ACLRecord(e)}}); err != nil {
			b.Fatal(err)
		}
	}
	im, authorizer := d.Seal(0, 0), security.NewAuthorizer(acl.Policy{SuperUsers: []string{"User:admin"}}, nil)
	entries := slices.Collect(im.ACLs().All())
	runtime.GC()
	var rounds Rounds
	for b.Loop() {
		began := cpuTime()
		for range requests {
			access := authorizer.Access(im, caller, "Produce")
			for _, topic := range topics {
				if err := access.Check(acl.Topic, topic); err != nil {
					b.Fatal(err)
				}
			}
		}
		measured, began := (cpuTime()-began)/requests, cpuTime()
		for _, topic := range topics {
			if slices.ContainsFunc(entries, func(e acl.Entry) bool {
				return e.Principal == caller.Principal && strings.HasPrefix(topic, e.Name) && e.Permission == acl.Deny
			}) {
				b.Fatal(topic, "is denied")
			}
		}
		rounds.Add(measured, cpuTime()-began)
	}
	rounds.Report(b)
}

// BenchmarkProduceWithACLs measures acknowledged records of 1 KiB per second on a broker that enforces 100,000 ACLs. The
// reference is a broker that enforces none.
func BenchmarkProduceWithACLs(b *testing.B) {
	start := func(set ...string) (*cluster.Cluster, *kgo.Client) {
		c := cluster.Start(b, cluster.Options{Controllers: 1, Brokers: 1, Set: set})
		c.Must(b, "topic", "create", "topic-0", "--partitions", "6")
		return c, c.Client(b, kgo.DefaultProduceTopic("topic-0"), kgo.MaxBufferedRecords(recordsBuffered), kgo.ProducerBatchCompression(kgo.NoCompression()))
	}
	_, open := start()
	c, guarded := start("super.users=User:admin")
	for batch := range 10 {
		args := []string{"acl", "add", "--principal", security.Anonymous, "--operation", "write"}
		for i := range 10_000 {
			args = append(args, fmt.Sprint("--topic=topic-", 10*i+batch))
		}
		c.Must(b, args...)
	}
	p := &producers{value: make([]byte, recordBytes)}
	p.flood(b, guarded)
	p.flood(b, open)
	var rounds Rounds
	for b.Loop() {
		rounds.Add(p.flood(b, guarded), p.flood(b, open))
	}
	rounds.Report(b)
}
