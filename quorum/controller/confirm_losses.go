package controller

import (
	"slices"

	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// lossesMax is the number of losses of one partition from which a further loss widens a known range.
const lossesMax = 16

// ConfirmLosses records that an operator has seen which records partitions have lost. The losses leave the image, and
// stay in the history. An error for one partition does not affect the others.
//
//	UNKNOWN_TOPIC_OR_PARTITION  the topic or partition does not exist
//	INVALID_REQUEST             the partition occurs a second time in the request
//
// Errors for the whole request:
//
//	INVALID_REQUEST             single partitions together with "all partitions"
//	POLICY_VIOLATION            more partitions than the record limit of a batch
//
// Nothing is written for a partition without a loss. A request for all partitions returns only those with a loss.
func ConfirmLosses(v View, req *controllerpb.ConfirmLossesRequest) (Decision[*controllerpb.ConfirmLossesResponse], error) {
	var d Decision[*controllerpb.ConfirmLossesResponse]
	list := req.GetPartitions()
	if req.GetAllPartitions() && len(list) > 0 {
		return d, controllerpb.Refuse(codeInvalidRequest, "the request has %d partitions and also selects all partitions: use one of the two", len(list))
	}
	if err := v.Limits.CheckAtomic(len(list), 0); err != nil {
		return d, err
	}
	if req.GetAllPartitions() {
		list = withLosses(v.Image)
	}
	d.Response = &controllerpb.ConfirmLossesResponse{}
	seen := make(map[image.PartitionID]bool)
	var records []*metadatapb.Record
	for _, named := range list {
		id, _, err := findPartition(v.Image, named.GetTopic(), named.GetPartition())
		if err == nil && seen[id] {
			err = partitionRepeated()
		}
		result := &controllerpb.ConfirmLossesResult{Topic: named.GetTopic(), Partition: named.GetPartition(), Error: err}
		d.Response.Results = append(d.Response.Results, result)
		if err != nil {
			continue
		}
		seen[id] = true
		for _, l := range v.Image.LossesOf(id) {
			result.Losses = append(result.Losses, l.Record())
		}
		if len(result.Losses) > 0 {
			records = append(records, &metadatapb.Record{Kind: &metadatapb.Record_LossesConfirmed{
				LossesConfirmed: &metadatapb.LossesConfirmed{TopicId: id.Topic.Bytes(), Partition: id.Partition},
			}})
		}
	}
	if req.GetValidateOnly() {
		d.Response.Records = records
	} else {
		d.Records = records
	}
	return d, nil
}

// withLosses returns the partitions that have a loss.
func withLosses(im *image.Image) (list []*controllerpb.LossPartition) {
	var last image.PartitionID
	for l := range im.Losses() {
		if t, ok := im.TopicByID(l.Partition.Topic); ok && l.Partition != last {
			list = append(list, &controllerpb.LossPartition{Topic: t.Name(), Partition: l.Partition.Partition})
		}
		last = l.Partition
	}
	return list
}

// lose returns the record for a loss of the offsets from first up to end. Several replicas report the same loss, so it
// returns nil if the metadata already contains these offsets. A range that starts within a known one extends it.
func (e *elector) lose(id image.PartitionID, first, end int64, epoch image.LeaderEpoch) []*metadatapb.Record {
	if first >= end {
		return nil
	}
	known, changed := e.losses[id]
	if !changed {
		known = e.im.LossesOf(id)
	}
	if slices.ContainsFunc(known, func(l image.Loss) bool { return l.First <= first && end <= l.End }) {
		return nil
	}
	loss := image.Loss{Partition: id, First: first, End: end, LeaderEpoch: epoch, TimeMs: e.nowMs}
	i := len(known) // the number of known ranges that start at or before first
	for i > 0 && known[i-1].First > first {
		i--
	}
	full := len(known) >= lossesMax
	if i > 0 && (full || first <= known[i-1].End) {
		loss.First = known[i-1].First
		known[i-1] = loss
	} else {
		if full {
			loss.First = 0 // every further loss then extends a known range
		}
		known = slices.Insert(known, i, loss)
	}
	if e.losses == nil {
		e.losses = make(map[image.PartitionID][]image.Loss)
	}
	e.losses[id] = known
	return []*metadatapb.Record{{Kind: &metadatapb.Record_Loss{Loss: loss.Record()}}}
}
