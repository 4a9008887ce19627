package main

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/cmd/quorate/inspect"
	brokerpb "github.com/quorate/quorate/proto/broker/v1"
)

func TestVerifyNamesTheReplicaThatDiffers(t *testing.T) {
	p := &partitionCheck{}
	for id := range int32(4) {
		p.replicas = append(p.replicas, &replicaCheck{partition: p, broker: id + 1, result: &brokerpb.VerifiedReplica{}})
	}
	p.plan(func(k inspect.ReplicaKey) (*brokerpb.HeldReplica, string) {
		if k.Broker == 4 {
			return nil, "does not answer"
		}
		return &brokerpb.HeldReplica{LogStartOffset: 100, HighWatermark: []int64{900, 740, 200}[k.Broker-1]}, ""
	})
	for _, r := range p.replicas[:3] {
		for _, c := range p.compared {
			digest := new(uint64(c.Start))
			if r.broker == 2 && c.Start == 150 {
				*digest++
			}
			if r.broker == 3 && c.End > 200 || r.broker == 1 && c.Start >= 700 {
				digest = nil
			}
			r.result.Digests = append(r.result.Digests, &brokerpb.RangeDigest{Digest: digest})
		}
	}
	compared, different := p.compare()
	if text := p.differenceText(different); compared.String() != "100-699" || !strings.HasPrefix(text, "brokers [1,3] and [2] have different records within offsets 150-159:") {
		t.Errorf("compared %v: %s", compared, text)
	}
}

func TestProgressBar(t *testing.T) {
	var out strings.Builder
	bar := &progressBar{out: &out, total: 300, visible: true}
	bar.add(100)
	bar.add(500)
	if want := "\r[==========                    ]  33 %  100 B of 300 B\x1b[K\r[==============================] 100 %  300 B of 300 B\x1b[K"; out.String() != want {
		t.Errorf("got %q", out.String())
	}
}
