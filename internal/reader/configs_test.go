package reader

import (
	"testing"

	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// An earlier release may have stored a value that is invalid now. The effective value is returned instead.
func TestTopicConfigsReturnsEffectiveValues(t *testing.T) {
	stored := map[string]string{"max.message.bytes": "99000000", "remote.storage.enable": "true", "retention.ms": "7"}
	want := map[string]string{"max.message.bytes": "62914560", "remote.storage.enable": "false", "retention.ms": "7"}
	own := func(name string) (string, bool) { value, ok := stored[name]; return value, ok }
	for _, c := range TopicConfigs(image.Empty(), own, nil) {
		value, ok := want[c.Name]
		if !ok {
			continue
		}
		delete(want, c.Name)
		if got := c.Values[0]; got.Value != value || got.Source != controllerpb.ConfigSource_CONFIG_SOURCE_TOPIC {
			t.Errorf("%s: %+v, want %s from the topic", c.Name, got, value)
		}
	}
	if len(want) > 0 {
		t.Errorf("missing: %v", want)
	}
}

func TestDescribedResourcesAreLimited(t *testing.T) {
	r := &controllerpb.DescribeConfigsRequest{Resources: make([]*controllerpb.ConfigResource, describedResourcesMax+1)}
	if _, err := New(nil).DescribeConfigs(t.Context(), r); err == nil {
		t.Error("the request was accepted")
	}
}
