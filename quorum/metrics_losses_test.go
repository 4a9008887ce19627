package quorum

import (
	"fmt"
	"slices"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorate/quorate/fsm/image"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

func TestLossMetrics(t *testing.T) {
	id := image.UUID{7}.Bytes()
	d := image.Empty().Fork()
	for i, r := range []*metadatapb.Record{
		{Kind: &metadatapb.Record_Topic{Topic: &metadatapb.Topic{Name: "a", TopicId: id}}},
		{Kind: &metadatapb.Record_Partition{Partition: &metadatapb.Partition{TopicId: id, Replicas: []int32{1}}}},
		{Kind: &metadatapb.Record_Loss{Loss: &metadatapb.Loss{TopicId: id, FirstOffset: 751, EndOffset: 778}}},
		{Kind: &metadatapb.Record_Loss{Loss: &metadatapb.Loss{TopicId: id, FirstOffset: 900, EndOffset: 901}}},
	} {
		if err := d.Replay(image.MetadataOffset(i), r); err != nil {
			t.Fatal(err)
		}
	}
	im := d.Seal(3, 0)
	registry := prometheus.NewRegistry()
	registry.MustRegister(newLossCollector(func() *image.Image { return im }))
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, f := range families {
		for _, m := range f.GetMetric() {
			line := f.GetName()
			for _, l := range m.GetLabel() {
				line += " " + l.GetName() + "=" + l.GetValue()
			}
			got = append(got, fmt.Sprint(line, " ", m.GetGauge().GetValue()))
		}
	}
	if want := []string{
		"quorate_metadata_lost_offsets first_offset=751 last_offset=777 partition=0 topic=a 27",
		"quorate_metadata_lost_offsets first_offset=900 last_offset=900 partition=0 topic=a 1",
		"quorate_metadata_partitions_with_losses 1",
	}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
