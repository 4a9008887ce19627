package controller

import (
	"slices"

	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// SkipLostOffsets permits the replicas of partitions to give up the offsets of which no replica has a good copy. Before
// a replica does so, it asks the other replicas again.
//
//	UNKNOWN_TOPIC_OR_PARTITION  the topic or partition does not exist
//	INVALID_REQUEST             the partition occurs a second time in the request
//	INVALID_REQUEST             no offsets are lost: no replica is damaged, or a replica may still have a good copy
//
// Errors for the whole request:
//
//	UNSUPPORTED_VERSION         metadata.version is below level 3
//	POLICY_VIOLATION            more partitions than the record limit of a batch
func SkipLostOffsets(v View, req *controllerpb.SkipLostOffsetsRequest) (Decision[*controllerpb.SkipLostOffsetsResponse], error) {
	var d Decision[*controllerpb.SkipLostOffsetsResponse]
	if err := checkDamageLevel(v.Image); err != nil {
		return d, err
	}
	if err := v.Limits.CheckAtomic(len(req.GetPartitions()), 0); err != nil {
		return d, err
	}
	d.Response = &controllerpb.SkipLostOffsetsResponse{}
	seen := make(map[image.PartitionID]bool)
	for _, named := range req.GetPartitions() {
		id, _, err := findPartition(v.Image, named.GetTopic(), named.GetPartition())
		var lost image.OffsetRanges
		var records []*metadatapb.Record
		switch {
		case err != nil:
		case seen[id]:
			err = partitionRepeated()
		default:
			seen[id] = true
			lost, records, err = skipLost(v.Image.DamageOf(id))
		}
		d.Records = append(d.Records, records...)
		d.Response.Results = append(d.Response.Results, &controllerpb.SkippedOffsets{Error: err, Offsets: lost.Records()})
	}
	if req.GetValidateOnly() {
		d.Response.Records, d.Records = d.Records, nil
	}
	return d, nil
}

// skipLost returns the lost offsets of a partition, and the records that permit its damaged replicas to skip them.
func skipLost(damaged []image.Damage) (lost image.OffsetRanges, records []*metadatapb.Record, err *controllerpb.Error) {
	if len(damaged) == 0 {
		return nil, nil, controllerpb.NewError(codeInvalidRequest, "no replica of the partition is known to be damaged: `quorate topic verify` checks them")
	}
	for _, d := range damaged {
		lost = lost.With(d.Lost...)
		if len(d.Lost) > 0 && !slices.Equal(d.Skipped, d.Lost) {
			d.Skipped = d.Lost
			records = append(records, damageRecord(d))
		}
	}
	if len(lost) == 0 {
		return nil, nil, controllerpb.NewError(codeInvalidRequest,
			"%v, but another replica may have a good copy: start all brokers of the partition, or unregister those that will never return", damaged[0])
	}
	return lost, records, nil
}
