package kafka_test

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A small request with many repeated items must not cause a very large response or much work.
func TestRepeatedItemsAreAnsweredOnce(t *testing.T) {
	r := cluster(t)
	w := r.dial()

	configs := kmsg.NewPtrDescribeConfigsRequest()
	for range 3 {
		resource := kmsg.NewDescribeConfigsRequestResource()
		resource.ResourceType, resource.ResourceName = kmsg.ConfigResourceTypeBroker, "1"
		configs.Resources = append(configs.Resources, resource)
	}
	if got := do[*kmsg.DescribeConfigsResponse](w, at(configs, 4)); len(got.Resources) != 1 || len(got.Resources[0].Configs) == 0 {
		t.Errorf("DescribeConfigs: %d resources", len(got.Resources))
	}

	topics := kmsg.NewPtrMetadataRequest()
	for _, name := range []string{"a", "b", "c"} { // the names are ignored, because the topic id is set
		topic := kmsg.NewMetadataRequestTopic()
		topic.TopicID, topic.Topic = r.id("here"), &name
		topics.Topics = append(topics.Topics, topic)
	}
	if got := do[*kmsg.MetadataResponse](w, at(topics, 12)); len(got.Topics) != 1 || *got.Topics[0].Topic != "here" {
		t.Errorf("Metadata: %d topics", len(got.Topics))
	}

	producers := &kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{{Topic: "here", Partitions: []int32{0, 0}}}}
	if got := do[*kmsg.DescribeProducersResponse](w, producers).Topics[0].Partitions; len(got) != 1 {
		t.Errorf("DescribeProducers: %d partitions", len(got))
	}

	fetch := fetchFrom(11, "here", 0, 0, 60_000)
	fetch.Topics[0].Partitions = append(fetch.Topics[0].Partitions, fetch.Topics[0].Partitions[0])
	got := do[*kmsg.FetchResponse](w, fetch).Topics[0].Partitions // answered without waiting
	if len(got) != 2 || got[0].ErrorCode != 0 || got[1].ErrorCode != kerr.InvalidRequest.Code {
		t.Errorf("Fetch: %+v", got)
	}
}

// The name of a client library is stored with its connection, so its length is limited.
func TestLongSoftwareNameIsRefused(t *testing.T) {
	w := start(t).dial()
	for size, want := range map[int]int16{255: 0, 256: kerr.InvalidRequest.Code} {
		req := kmsg.NewPtrApiVersionsRequest()
		req.ClientSoftwareName, req.ClientSoftwareVersion = "franz-go", strings.Repeat("1", size)
		if got := do[*kmsg.ApiVersionsResponse](w, at(req, 3)); got.ErrorCode != want {
			t.Errorf("%d bytes: code %d, want %d", size, got.ErrorCode, want)
		}
	}
}
