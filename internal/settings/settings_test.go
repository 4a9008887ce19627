package settings_test

import (
	_ "embed"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/settings"
)

//go:embed testdata/kafka.txt
var kafkaKeys string

// differs contains the keys whose defaults differ from Kafka's, and the reason.
var differs = map[string]string{
	"controller.quorum.election.timeout.ms": "a shorter failover of controllers",
	"log.dirs":                              "the data directory has no default",
	"listeners":                             "listeners have no default",
	"listener.security.protocol.map":        "a listener with the name of a protocol needs no entry",
	"sasl.enabled.mechanisms":               "GSSAPI is not supported",
	"security.inter.broker.protocol":        "node.security.protocol decides",
	"connections.max.reauth.ms":             "sessions end by default",
	"metadata.max.retention.bytes":          "it limits the history, which operators read",
}

// The catalogue contains every key of Apache Kafka. Keys of the class Used have Kafka's type and default.
func TestKafkaKeysAreKnown(t *testing.T) {
	types := map[string][]settings.Type{
		"BOOLEAN": {settings.Boolean}, "STRING": {settings.String}, "LIST": {settings.List, settings.Replicas, settings.String},
		"INT": {settings.Int}, "SHORT": {settings.Int}, "LONG": {settings.Long}, "DOUBLE": {settings.Double},
	}
	keys := 0
	for line := range strings.Lines(kafkaKeys) {
		fields := strings.SplitN(strings.TrimSpace(line), " ", 4)
		if fields[0] == "#" {
			continue
		}
		keys++
		fields = append(fields, "")
		scope, name, kind, def := fields[0], fields[1], fields[2], fields[3]
		s, ok := settings.Find(name)
		if !ok {
			t.Errorf("%s is not in the catalogue", name)
			continue
		}
		if scope == "topic" && (!s.Has(settings.Topic) || s.Name != name) {
			t.Errorf("%s cannot be set for a topic", name)
		}
		if s.Class != settings.Used || name != s.Name && name != s.BrokerName {
			continue
		}
		if !slices.Contains(types[kind], s.Type) {
			t.Errorf("%s: type %d, Kafka's is %s", name, s.Type, kind)
		}
		if def != "" && def != s.Default && differs[name] == "" {
			t.Errorf("%s: default %q, Kafka's is %q", name, s.Default, def)
		}
	}
	if keys < 300 {
		t.Errorf("read %d keys", keys)
	}
}

func TestCatalogueIsConsistent(t *testing.T) {
	seen := map[string]string{}
	for _, list := range [][]settings.Setting{settings.Node, settings.Topics} {
		for _, s := range list {
			for _, name := range s.Names() {
				if other, twice := seen[name]; twice {
					t.Errorf("%s is a name of both %s and %s", name, other, s.Name)
				}
				seen[name] = s.Name
			}
			if s.Default != "" {
				if err := s.Check(s.Default); err != nil {
					t.Errorf("%s: its default %q %v", s.Name, s.Default, err)
				}
			}
			if s.Class == settings.Used && (s.Doc == "" || s.Why != "") || s.Class != settings.Used && s.Why == "" {
				t.Errorf("%s: used keys have Doc, others have Why", s.Name)
			}
			if s.Doc != "" && !strings.HasSuffix(s.Doc, ".") {
				t.Errorf("%s: its documentation is not a sentence: %s", s.Name, s.Doc)
			}
		}
	}
	if !slices.IsSortedFunc(settings.Topics, func(a, b settings.Setting) int { return strings.Compare(a.Name, b.Name) }) {
		t.Error("the keys of topics are not sorted")
	}
}

func TestCheck(t *testing.T) {
	for _, c := range []struct{ name, value, want string }{
		{"segment.ms", "1", ""},
		{"max.message.bytes", "62914561", "must be a whole number from 61 to 62914560"},
		{"segment.ms", "0", "must be a whole number from 1 to 9223372036854775807"},
		{"num.partitions", "2147483648", "must be a whole number from 1 to 2147483647"},
		{"unclean.leader.election.enable", "True", ""},
		{"unclean.leader.election.enable", "yes", "must be true or false"},
		{"message.timestamp.type", "LogTime", "must be CreateTime or LogAppendTime"},
		{"min.cleanable.dirty.ratio", "0.4", ""},
		{"min.cleanable.dirty.ratio", "1.1", "must be a number from 0 to 1"},
		{"leader.replication.throttled.replicas", "0:1, 2:3", ""},
		{"leader.replication.throttled.replicas", "0-1", `must be "*" or a list of partition:broker`},
		{"cleanup.policy", "delete", ""},
		{"cleanup.policy", "compact", ""},
		{"cleanup.policy", "compact, delete", ""},
		{"cleanup.policy", "compact,remove", "must be a list of compact or delete"},
		{"log.cleaner.io.max.bytes.per.second", "0.5", "must be a number of at least 1"},
		{"log.cleaner.io.max.bytes.per.second", "many", "must be a number of at least 1"},
		{"log.cleaner.io.max.bytes.per.second", "1e300", ""},
		{"log.cleaner.enable", "false", "must be true: compacted topics are always compacted"},
		{"ssl.keystore.type", "JKS", "must be PEM: " + settings.ConvertToPEM},
		{"listener.name.client.plain.sasl.jaas.config", "x", "cannot be set: there is no JAAS, Kerberos or plug-in; create users with quorate user create"},
		{"num.io.threads", "8", ""},
	} {
		s, ok := settings.Find(c.name)
		if !ok {
			t.Fatalf("%s is not in the catalogue", c.name)
		}
		got := ""
		if err := s.Check(c.value); err != nil {
			got = err.Error()
		}
		if got != c.want {
			t.Errorf("%s=%s: %q, want %q", c.name, c.value, got, c.want)
		}
	}
}

func TestNearest(t *testing.T) {
	for name, want := range map[string]string{
		"retention.m": "retention.ms", "retention": "retention.ms", "segmnt.bytes": "segment.bytes", "zzz": "",
		strings.Repeat("retention.ms", 1000): "",
	} {
		if got := settings.Nearest(name, settings.Topic); got != want {
			t.Errorf("%.20s: %q, want %q", name, got, want)
		}
	}
}

func TestConvert(t *testing.T) {
	for _, c := range []struct{ name, value, want string }{
		{"log.retention.hours", "168", "604800000"}, {"log.retention.minutes", "1", "60000"}, {"log.retention.ms", "5", "5"},
		{"log.retention.hours", "-1", "-1"}, {"log.retention.hours", "x", ""}, {"log.retention.hours", "9999999999", ""},
	} {
		s, _ := settings.Find(c.name)
		if got, err := s.Convert(c.name, c.value); got != c.want || (err != nil) != (c.want == "") {
			t.Errorf("%s=%s: %q, %v", c.name, c.value, got, err)
		}
	}
}

func TestValues(t *testing.T) {
	source := func(pairs map[string]string) settings.Lookup {
		return func(name string) (string, bool) { v, ok := pairs[name]; return v, ok }
	}
	v := settings.From(source(map[string]string{"retention.ms": "-1", "segment.bytes": "5", "retention.bytes": "many"}), nil,
		source(map[string]string{"retention.ms": "7", "segment.ms": "9223372036854775807", "unclean.leader.election.enable": "TRUE"}))
	if got := v.Duration("retention.ms"); got != -time.Millisecond {
		t.Errorf("the first source is not preferred: %v", got)
	}
	if got := v.Int("segment.bytes"); got != 61 {
		t.Errorf("below the limit: %d", got)
	}
	if got := v.Duration("segment.ms"); got != math.MaxInt64/time.Millisecond*time.Millisecond {
		t.Errorf("longer than a duration: %v", got)
	}
	if !v.Bool("unclean.leader.election.enable") || v.Text("message.timestamp.type") != "CreateTime" {
		t.Error("a Boolean or a default")
	}
	if err := v.Err(); err != nil {
		t.Error(err)
	}
	if got := v.Int("retention.bytes"); got != -1 || v.Err() == nil {
		t.Errorf("an unreadable value: %d, %v", got, v.Err())
	}
}

// Stored values of an earlier release that are invalid now are replaced.
func TestEffective(t *testing.T) {
	for _, c := range []struct {
		name, value, want string
		unreadable        bool
	}{
		{"max.message.bytes", "1000", "1000", false},
		{"max.message.bytes", "99000000", "62914560", false},
		{"segment.bytes", "5", "61", false},
		{"segment.bytes", "many", "1073741824", true},
		{"flush.messages", "1", "1", false},
		{"remote.storage.enable", "true", "false", false},
		{"cleanup.policy", "compact", "compact", false},
		{"cleanup.policy", "", "delete", true},
		{"unclean.leader.election.enable", "TRUE", "TRUE", false},
		{"unclean.leader.election.enable", "yes", "false", true},
		{"message.timestamp.type", "LogTime", "CreateTime", true},
	} {
		s, _ := settings.Find(c.name)
		if got, err := s.Effective(c.value); got != c.want || (err != nil) != c.unreadable {
			t.Errorf("%s=%s: %s, %v, want %s", c.name, c.value, got, err, c.want)
		}
	}
}
