package kraft

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/quorate/quorate/fsm/record"
)

// The inputs are values that Kafka 4.4 has serialized, at least one of each type. With same-at=LEVEL, the decoded record
// must be encoded to the same bytes.
func TestRecordsThatKafkaWrote(t *testing.T) {
	seen := map[Type]bool{}
	datadriven.RunTest(t, "testdata/records.txt", func(t *testing.T, d *datadriven.TestData) string {
		value, err := hex.DecodeString(d.Input)
		if err != nil {
			t.Fatal(err)
		}
		r := mustDecode(t, value)
		seen[r.Type] = true
		var level int
		if d.MaybeScanArgs(t, "same-at", &level) {
			if got := AppendRecord(nil, int32(level), r.Ours); !bytes.Equal(got, value) {
				t.Errorf("%s: encoded as %x", d.Pos, got)
			}
		}
		out := []string{fmt.Sprint("type=", r.Type)}
		add := func(present bool, name string, value any) {
			if present {
				out = append(out, fmt.Sprintf("%s=%v", name, value))
			}
		}
		add(!r.ID.IsZero(), "id", r.ID)
		add(r.Name != "", "name", r.Name)
		add(r.Directories != nil, "directories", r.Directories)
		add(r.Migrating, "migrating", true)
		if r.Ours != nil {
			out = append(out, record.String(r.Ours))
		}
		return strings.Join(out, " ")
	})
	if len(seen) != len(decoders) {
		t.Errorf("the file has %d of %d types", len(seen), len(decoders))
	}
}
