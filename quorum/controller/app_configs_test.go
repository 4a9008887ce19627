package controller_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/settings"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
	"github.com/quorate/quorate/quorum/controller"
)

func TestLimitsOfAppConfigs(t *testing.T) {
	h := newHarness(t)
	h.claim()
	h.startBroker(1, "")
	largest := strings.Repeat("x", settings.AppValueBytesMax)
	create := func(keys int, value string) string {
		topic := &controllerpb.CreatableTopic{Name: "t"}
		for i := range keys {
			topic.Configs = append(topic.Configs, &controllerpb.ConfigEntry{Name: fmt.Sprint("app.", i), Value: &value})
		}
		d, err := controller.CreateTopics(h.view(), &controllerpb.CreateTopicsRequest{Topics: []*controllerpb.CreatableTopic{topic}})
		carryOut(h, d, err)
		return errorText(d.Response.GetTopics()[0].GetError())
	}
	alter := func(changes ...string) string {
		r := &controllerpb.AlterableResource{Type: metadatapb.ResourceType_RESOURCE_TYPE_TOPIC, Name: "t"}
		for _, c := range changes {
			r.Changes = append(r.Changes, configChange(c))
		}
		d, err := controller.AlterConfigs(h.view(), &controllerpb.AlterConfigsRequest{Resources: []*controllerpb.AlterableResource{r}})
		carryOut(h, d, err)
		return errorText(d.Response.GetResources()[0].GetError())
	}
	const tooMany, tooLarge = `65 configs with the prefix "app.", the limit is 64`, "has 4097 bytes, the limit is 4096"
	for i, step := range []struct{ got, want string }{
		{create(settings.AppKeysMax+1, "v"), tooMany},
		{create(1, largest+"x"), tooLarge},
		{create(settings.AppKeysMax, largest), "NONE"},
		{alter("app.more=v"), tooMany},
		{alter("app.0=" + largest + "x"), tooLarge},
		{alter("app.0=v", "retention.ms=1"), "NONE"},
		{alter("app.more=v", "-app.1"), "NONE"},
		{alter("app.1=v", "-app.missing"), tooMany},
	} {
		if !strings.Contains(step.got, step.want) {
			t.Errorf("step %d: %s, want %s", i+1, step.got, step.want)
		}
	}
}
