package gate

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

func TestSummaryHasNoSecrets(t *testing.T) {
	for want, request := range map[string]proto.Message{
		"topics={name=a configs={name=password}},{name=b}": &controllerpb.CreateTopicsRequest{Topics: []*controllerpb.CreatableTopic{
			{Name: "a", Configs: []*controllerpb.ConfigEntry{{Name: "password", Value: new("hunter2")}}}, {Name: "b"},
		}},
		"users={user=alice passwords={iterations=4096}}": &controllerpb.AlterUserScramCredentialsRequest{Users: []*controllerpb.UserChange{
			{User: "alice", Passwords: []*controllerpb.ScramPassword{{Iterations: 4096, Salt: []byte("salt"), SaltedPassword: []byte("hunter2")}}},
		}},
	} {
		var got strings.Builder
		if summarize(&got, request.ProtoReflect()); got.String() != want {
			t.Errorf("got %s, want %s", &got, want)
		}
	}
}
