package record

import (
	"bytes"
	"errors"
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/testing/protocmp"
	"pgregory.net/rapid"

	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// drawMessage fills a message with random values. Each field may be absent.
func drawMessage(t *rapid.T, m protoreflect.Message, depth int) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		fd := fields.Get(i)
		if fd.ContainingOneof() != nil && !fd.HasOptionalKeyword() || !rapid.Bool().Draw(t, string(fd.Name())) {
			continue
		}
		if fd.IsList() {
			l := m.Mutable(fd).List()
			for range rapid.IntRange(0, 4).Draw(t, "length") {
				l.Append(drawValue(t, fd, l.NewElement, depth))
			}
			continue
		}
		m.Set(fd, drawValue(t, fd, func() protoreflect.Value { return m.NewField(fd) }, depth))
	}
}

func drawValue(t *rapid.T, fd protoreflect.FieldDescriptor, fresh func() protoreflect.Value, depth int) protoreflect.Value {
	switch fd.Kind() {
	case protoreflect.MessageKind:
		v := fresh()
		drawMessage(t, v.Message(), depth+1)
		return v
	case protoreflect.BytesKind:
		return protoreflect.ValueOfBytes(rapid.SliceOfN(rapid.Byte(), 16, 16).Draw(t, "bytes"))
	case protoreflect.StringKind:
		return protoreflect.ValueOfString(rapid.String().Draw(t, "string"))
	case protoreflect.BoolKind:
		return protoreflect.ValueOfBool(rapid.Bool().Draw(t, "bool"))
	case protoreflect.Int32Kind:
		return protoreflect.ValueOfInt32(rapid.OneOf(rapid.Int32Range(-1, 300), rapid.Int32()).Draw(t, "int32"))
	case protoreflect.Int64Kind:
		return protoreflect.ValueOfInt64(rapid.Int64().Draw(t, "int64"))
	case protoreflect.Fixed64Kind:
		return protoreflect.ValueOfUint64(rapid.Uint64().Draw(t, "fixed64"))
	case protoreflect.Uint32Kind:
		return protoreflect.ValueOfUint32(rapid.Uint32().Draw(t, "uint32"))
	case protoreflect.DoubleKind:
		return protoreflect.ValueOfFloat64(rapid.Float64().Draw(t, "double"))
	case protoreflect.EnumKind:
		return protoreflect.ValueOfEnum(protoreflect.EnumNumber(rapid.IntRange(0, 3).Draw(t, "enum")))
	}
	t.Fatalf("no rule for %v", fd.FullName())
	return protoreflect.Value{}
}

func drawRecord(t *rapid.T) *metadatapb.Record {
	r := new(metadatapb.Record)
	kinds := r.ProtoReflect().Descriptor().Oneofs().Get(0).Fields()
	// The three kinds with a hand-written decoder occur as often as all others together.
	i := rapid.OneOf(rapid.IntRange(0, kinds.Len()-1), rapid.IntRange(4, 6)).Draw(t, "kind")
	v := r.ProtoReflect().NewField(kinds.Get(i))
	drawMessage(t, v.Message(), 0)
	r.ProtoReflect().Set(kinds.Get(i), v)
	return r
}

// TestDecoderAgreesWithGenerated compares the hand-written decoder with the generated code.
func TestDecoderAgreesWithGenerated(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var d Decoder
		for range 5 {
			r := drawRecord(t)
			raw, err := Encode(r)
			if err != nil {
				t.Fatal(err)
			}
			got, err := d.Decode(raw)
			if err != nil {
				t.Fatalf("%v: %v", r, err)
			}
			if diff := cmp.Diff(r, got, protocmp.Transform()); diff != "" {
				t.Fatalf("decoded differs:\n%s", diff)
			}
			if Size(r) != len(protowire.AppendBytes([]byte{0}, raw)) {
				t.Fatalf("Size returns %d for %d bytes", Size(r), len(raw))
			}
		}
	})
}

// TestDecoderAgreesOnBrokenBytes changes bytes of valid records. Both decoders must accept and refuse the same ones.
func TestDecoderAgreesOnBrokenBytes(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		raw, err := Encode(drawRecord(t))
		if err != nil {
			t.Fatal(err)
		}
		for range rapid.IntRange(1, 3).Draw(t, "changes") {
			if len(raw) > 0 {
				raw[rapid.IntRange(0, len(raw)-1).Draw(t, "at")] = rapid.Byte().Draw(t, "byte")
			}
		}
		raw = raw[:rapid.IntRange(0, len(raw)).Draw(t, "length")]
		checkAgree(t, raw)
	})
}

type fataler interface{ Fatalf(string, ...any) }

func checkAgree(t fataler, raw []byte) {
	var d Decoder
	got, err1 := d.Decode(bytes.Clone(raw))
	want, err2 := Decode(bytes.Clone(raw))
	if (err1 == nil) != (err2 == nil) {
		t.Fatalf("%x: by hand %v, generated %v", raw, err1, err2)
	}
	if err1 != nil {
		if !errors.Is(err1, ErrUnknown) && !errors.Is(err1, ErrMalformed) {
			t.Fatalf("%x: %v is not an error of this package", raw, err1)
		}
		return
	}
	if diff := cmp.Diff(want, got, protocmp.Transform()); diff != "" {
		t.Fatalf("%x: decoded differs:\n%s", raw, diff)
	}
	if String(want) != String(got) {
		t.Fatalf("%x: text differs", raw)
	}
}

func drawEntry(t *rapid.T) (EntryHeader, []*metadatapb.Decision) {
	h := EntryHeader{
		ClaimIndex: rapid.Uint64().Draw(t, "claim"), Term: rapid.Uint64().Draw(t, "term"), Sequence: rapid.Uint64().Draw(t, "seq"),
		BaseOffset: MetadataOffset(rapid.Int64Min(0).Draw(t, "base")), Chain: Chain(rapid.Uint64().Draw(t, "chain")),
		TimeMs: rapid.Int64().Draw(t, "time"),
	}
	var ds []*metadatapb.Decision
	for range rapid.IntRange(0, 3).Draw(t, "decisions") {
		d := &metadatapb.Decision{More: rapid.Bool().Draw(t, "more")}
		if rapid.Bool().Draw(t, "caused") {
			d.Cause = &metadatapb.Cause{Name: "CreateTopics"}
		}
		for range rapid.IntRange(0, 3).Draw(t, "records") {
			d.Records = append(d.Records, drawRecord(t))
		}
		ds = append(ds, d)
	}
	return h, ds
}

// TestEntryRoundTrip compares the hand-written entry codec with the generated messages.
func TestEntryRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		h, ds := drawEntry(t)
		var encoded [][]byte
		want := &metadatapb.Entry{ClaimIndex: h.ClaimIndex, Term: h.Term, Sequence: h.Sequence,
			BaseOffset: int64(h.BaseOffset), Chain: uint64(h.Chain), TimeMs: h.TimeMs, Decisions: ds}
		var records []*metadatapb.Record
		for _, d := range ds {
			b, err := EncodeDecision(d)
			if err != nil {
				t.Fatal(err)
			}
			again := &metadatapb.Decision{Cause: d.Cause, More: d.More}
			err = EachRecord(b, func(raw []byte) error {
				r, err := Decode(raw)
				again.Records = append(again.Records, r)
				return err
			})
			if diff := cmp.Diff(d, again, protocmp.Transform()); diff != "" || err != nil {
				t.Fatalf("decision: %v\n%s", err, diff)
			}
			encoded = append(encoded, b)
			records = append(records, d.Records...)
		}
		data, chain := EncodeEntry(h, encoded)
		cmdBytes, err := marshal.Marshal(&metadatapb.Command{Kind: &metadatapb.Command_Entry{Entry: want}})
		if err != nil || !bytes.Equal(cmdBytes, data) {
			t.Fatalf("by hand %x, generated %x (%v)", data, cmdBytes, err)
		}
		cmd, err := DecodeCommand(data)
		if err != nil {
			t.Fatal(err)
		}
		if cmd.Entry.EntryHeader != h || cmd.Entry.Count != len(records) {
			t.Fatalf("header %+v with %d records, want %+v with %d", cmd.Entry.EntryHeader, cmd.Entry.Count, h, len(records))
		}
		if len(records) > 0 && cmd.Entry.ChainAfter() != chain || len(records) == 0 && cmd.Entry.ChainAfter() != h.Chain {
			t.Fatalf("chain %v, want %v", cmd.Entry.ChainAfter(), chain)
		}
		if n := len(ds); n > 0 && cmd.Entry.More != ds[n-1].More {
			t.Fatalf("more is %v", cmd.Entry.More)
		}
		for i, raw := range cmd.Entry.Records() {
			r, err := Decode(raw)
			if diff := cmp.Diff(records[i], r, protocmp.Transform()); diff != "" || err != nil {
				t.Fatalf("record %d: %v\n%s", i, err, diff)
			}
		}
		whole, err := DecodeEntry(cmd.Entry.Bytes)
		if diff := cmp.Diff(want, whole, protocmp.Transform()); diff != "" || err != nil {
			t.Fatalf("entry: %v\n%s", err, diff)
		}
	})
}

// TestUnknownIsRefused checks that an unknown kind or field causes an error that contains its number. It is never
// skipped (KAFKA-14275).
func TestUnknownIsRefused(t *testing.T) {
	partition := &metadatapb.Record{Kind: &metadatapb.Record_Partition{Partition: &metadatapb.Partition{Partition: 1}}}
	with := func(m proto.Message, num protowire.Number) []byte {
		b, err := marshal.Marshal(m)
		if err != nil {
			t.Fatal(err)
		}
		return protowire.AppendVarint(protowire.AppendTag(b, num, protowire.VarintType), 1)
	}
	wrap := func(num protowire.Number, b []byte) []byte {
		return protowire.AppendBytes(protowire.AppendTag(nil, num, protowire.BytesType), b)
	}
	entry := func(record []byte) []byte { return wrap(fieldEntryDecisions, wrap(fieldDecisionRecords, record)) }
	for _, c := range []struct {
		name    string
		err     error
		want    string
		command []byte
	}{
		{"unknown kind of record", ErrUnknown, "a record of kind 99", wrap(fieldCommandEntry, entry(wrap(99, nil)))},
		{"record without a kind", ErrMalformed, "without a kind", wrap(fieldCommandEntry, entry(nil))},
		{"unknown field beside the kind", ErrUnknown, "field 99 of Record", wrap(fieldCommandEntry, entry(with(partition, 99)))},
		{"unknown field of a partition", ErrUnknown, "field 99 of Partition", wrap(fieldCommandEntry, entry(wrap(fieldRecordPartition, with(partition.GetPartition(), 99))))},
		{"unknown field of a list in a change", ErrUnknown, "field 9 of BrokerIds", wrap(fieldCommandEntry, entry(wrap(fieldRecordPartitionChange, wrap(4, with(&metadatapb.BrokerIds{}, 9)))))},
		{"unknown field of a decision", ErrUnknown, "field 9 of a decision", wrap(fieldCommandEntry, wrap(fieldEntryDecisions, with(&metadatapb.Decision{}, 9)))},
		{"unknown field of an entry", ErrUnknown, "field 9 of an entry", wrap(fieldCommandEntry, with(&metadatapb.Entry{}, 9))},
		{"unknown command", ErrUnknown, "field 3 of a command", wrap(3, nil)},
		{"unknown field of a claim", ErrUnknown, "field 9 of Claim", wrap(fieldCommandClaim, with(&metadatapb.Claim{}, 9))},
		{"empty command", ErrMalformed, "an empty command", nil},
		{"two contents", ErrMalformed, "two contents", append(wrap(fieldCommandEntry, nil), wrap(fieldCommandEntry, nil)...)},
		{"cut short", ErrMalformed, "", []byte{fieldCommandEntry<<3 | 2, 5, 1}},
	} {
		t.Run(c.name, func(t *testing.T) {
			cmd, err := DecodeCommand(c.command)
			if err == nil {
				var d Decoder
				for i, raw := range cmd.Entry.Records() {
					_, err = d.DecodeAt(MetadataOffset(i), raw)
				}
			}
			if !errors.Is(err, c.err) || !bytes.Contains([]byte(err.Error()), []byte(c.want)) {
				t.Fatalf("error %v, want %v naming %q", err, c.err, c.want)
			}
		})
	}
	t.Run("a cause may have new fields", func(t *testing.T) {
		data := wrap(fieldCommandEntry, wrap(fieldEntryDecisions, wrap(fieldDecisionCause, with(&metadatapb.Cause{Name: "x"}, 99))))
		cmd, err := DecodeCommand(data)
		if err == nil {
			_, err = DecodeEntry(cmd.Entry.Bytes)
		}
		if err != nil {
			t.Fatal(err)
		}
	})
}

func TestString(t *testing.T) {
	leader := int32(2)
	r := &metadatapb.Record{Kind: &metadatapb.Record_PartitionChange{PartitionChange: &metadatapb.PartitionChange{
		TopicId: bytes.Repeat([]byte{1}, 16), Isr: &metadatapb.BrokerIds{Ids: []int32{1, 2}}, Elr: &metadatapb.BrokerIds{},
		Leader: &metadatapb.LeaderChange{Leader: &leader}, Reason: metadatapb.ChangeReason_CHANGE_REASON_LAG}}}
	const want = "PartitionChange topic_id=AQEBAQEBAQEBAQEBAQEBAQ partition=0 leader=2 isr=[1,2] elr=[] reason=LAG"
	if got := String(r); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	if got := String(&metadatapb.Record{}); got != "Unknown" {
		t.Errorf("a record without a kind is %q", got)
	}
}

func FuzzDecodeRecord(f *testing.F) {
	f.Add([]byte{50, 2, 16, 1})
	f.Fuzz(func(t *testing.T, raw []byte) { checkAgree(t, raw) })
}

func FuzzDecodeCommand(f *testing.F) {
	data, _ := EncodeEntry(EntryHeader{ClaimIndex: 1, Term: 2, Sequence: 3}, [][]byte{{26, 4, 50, 2, 16, 1}})
	f.Add(data)
	f.Fuzz(func(t *testing.T, data []byte) {
		cmd, err := DecodeCommand(data)
		if err != nil || cmd.Entry == nil {
			return
		}
		n := 0
		for range cmd.Entry.Records() {
			n++
		}
		if n != cmd.Entry.Count {
			t.Fatalf("%d records were read, but the count is %d", n, cmd.Entry.Count)
		}
		e, err := DecodeEntry(cmd.Entry.Bytes)
		if err != nil {
			return
		}
		m := 0
		for _, d := range e.Decisions {
			m += len(d.Records)
		}
		if m != n || e.Sequence != cmd.Entry.Sequence || e.BaseOffset != int64(cmd.Entry.BaseOffset) || e.Chain != uint64(cmd.Entry.Chain) {
			t.Fatalf("scanned %+v, decoded %v", cmd.Entry, e)
		}
	})
}

// TestAppendPartition compares the hand-written encoder with the generated code.
func TestAppendPartition(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := new(metadatapb.Partition)
		drawMessage(t, p.ProtoReflect(), 0)
		if rapid.IntRange(0, 3).Draw(t, "long") == 0 {
			p.Replicas = rapid.SliceOfN(rapid.Int32(), 0, 2000).Draw(t, "many replicas")
		}
		want, err := Append([]byte("x"), &metadatapb.Record{Kind: &metadatapb.Record_Partition{Partition: p}})
		if got := AppendPartition([]byte("x"), p); err != nil || !bytes.Equal(got, want) {
			t.Fatalf("by hand %x, generated %x (%v)", got, want, err)
		}
	})
}
