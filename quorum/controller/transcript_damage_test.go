package controller_test

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
	"github.com/quorate/quorate/quorum/controller"
)

// reportDamage runs "report-damage id=N" with one line for partition 0 of each topic: TOPIC [FIRST-LAST[!]]…. An
// exclamation mark means that the range is lost.
func (s *script) reportDamage() string {
	id := int32(s.int("id", 0))
	req := &controllerpb.ReportDamageRequest{BrokerId: id, BrokerEpoch: int64(s.int("epoch", int(s.h.broker(id).Epoch)))}
	for _, f := range s.lines() {
		topic := uuid(f[0])
		r := &metadatapb.ReplicaDamage{TopicId: topic[:]}
		for _, text := range f[1:] {
			text, lost := strings.CutSuffix(text, "!")
			from, to, _ := strings.Cut(text, "-")
			first, _ := strconv.ParseInt(from, 10, 64)
			last, _ := strconv.ParseInt(to, 10, 64)
			r.Damaged = append(r.Damaged, &metadatapb.OffsetRange{Start: first, End: last + 1})
			if lost {
				r.Lost = append(r.Lost, r.Damaged[len(r.Damaged)-1])
			}
		}
		req.Replicas = append(req.Replicas, r)
	}
	d, err := controller.ReportDamage(s.h.view(), req)
	return carryOut(s.h, d, err)
}

// skipLost runs "skip-lost" for partition 0 of the topic in each line.
func (s *script) skipLost() string {
	req := &controllerpb.SkipLostOffsetsRequest{ValidateOnly: s.has("validate-only")}
	for _, f := range s.lines() {
		req.Partitions = append(req.Partitions, &controllerpb.SkippablePartition{Topic: f[0]})
	}
	d, err := controller.SkipLostOffsets(s.h.view(), req)
	out := carryOut(s.h, d, err) + s.wouldWrite(d.Response.GetRecords())
	for i, r := range d.Response.GetResults() {
		offsets, _ := image.OffsetRangesFrom(r.GetOffsets())
		out += fmt.Sprintf("%s-0 [%v] → %s\n", req.Partitions[i].Topic, offsets, errorText(r.GetError()))
	}
	return out
}
