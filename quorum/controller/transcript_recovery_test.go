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

// reportLogEnds runs "log-ends id=N" with one line for partition 0 of each topic. The line "TOPIC lost FIRST END" is a loss.
// The line "TOPIC END HIGH [EPOCH@OFFSET]… [damaged=N] [le=N] [unusable]" is a log.
func (s *script) reportLogEnds() string {
	id := int32(s.int("id", 0))
	req := &controllerpb.ReportLogEndsRequest{BrokerId: id, BrokerEpoch: int64(s.int("epoch", int(s.h.broker(id).Epoch)))}
	number := func(text string) int64 { n, _ := strconv.ParseInt(text, 10, 64); return n }
	for _, f := range s.lines() {
		topic := uuid(f[0])
		p, _ := s.h.image.Partition(image.PartitionID{Topic: topic})
		if f[1] == "lost" {
			req.Losses = append(req.Losses, &metadatapb.Loss{TopicId: topic[:], FirstOffset: number(f[2]), EndOffset: number(f[3]), LeaderEpoch: int32(p.LeaderEpoch)})
			continue
		}
		l := &controllerpb.LogEnd{EndOffset: number(f[1]), HighWatermark: number(f[2])}
		end := &controllerpb.PartitionLogEnd{TopicId: topic[:], LeaderEpoch: int32(p.LeaderEpoch), Log: l}
		for _, word := range f[3:] {
			epoch, start, isEpoch := strings.Cut(word, "@")
			switch key, value, _ := strings.Cut(word, "="); {
			case isEpoch:
				l.Epochs, l.EpochStartOffsets = append(l.Epochs, int32(number(epoch))), append(l.EpochStartOffsets, number(start))
			case key == "damaged":
				l.Damaged, l.DamagedEnd = true, number(value)
			case key == "le":
				end.LeaderEpoch = int32(number(value))
			default:
				l.Unusable = true
			}
		}
		req.Partitions = append(req.Partitions, end)
	}
	d, err := controller.ReportLogEnds(s.h.view(), req)
	return carryOut(s.h, d, err)
}

// confirmLosses runs "confirm-losses [all]" for partition 0 of the topic in each line.
func (s *script) confirmLosses() string {
	req := &controllerpb.ConfirmLossesRequest{AllPartitions: s.has("all"), ValidateOnly: s.has("validate-only")}
	for _, f := range s.lines() {
		req.Partitions = append(req.Partitions, &controllerpb.LossPartition{Topic: f[0]})
	}
	d, err := controller.ConfirmLosses(s.h.view(), req)
	out := carryOut(s.h, d, err) + s.wouldWrite(d.Response.GetRecords())
	for _, r := range d.Response.GetResults() {
		out += fmt.Sprintf("%s-%d %d losses → %s\n", r.GetTopic(), r.GetPartition(), len(r.GetLosses()), errorText(r.GetError()))
	}
	return out
}
