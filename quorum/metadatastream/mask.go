package metadatastream

import (
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/quorate/quorate/fsm/record"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// secretFields contains the fields with the option debug_redact, by the field number of their kind of record. All of them
// are bytes directly in the record; a test checks this.
var secretFields = func() map[protowire.Number][]protoreflect.FieldDescriptor {
	found := map[protowire.Number][]protoreflect.FieldDescriptor{}
	kinds := new(metadatapb.Record).ProtoReflect().Descriptor().Fields()
	for i := range kinds.Len() {
		kind := kinds.Get(i)
		for j := range kind.Message().Fields().Len() {
			field := kind.Message().Fields().Get(j)
			if options, _ := field.Options().(*descriptorpb.FieldOptions); options.GetDebugRedact() {
				found[kind.Number()] = append(found[kind.Number()], field)
			}
		}
	}
	return found
}()

// maskSecrets replaces the entry of a frame by a copy in which each byte of a secret is 0, if it has any. Unlike a record
// without its secrets, such a record can be replayed. The result equals [image.Image.WithoutSecrets].
func maskSecrets(frame *controllerpb.EntryFrame) error {
	raw, err := record.ScanEntry(frame.GetEntry())
	if err != nil {
		return err
	}
	for _, r := range raw.Records() {
		kind, _, _ := protowire.ConsumeTag(r)
		frame.Masked = frame.Masked || secretFields[kind] != nil
	}
	if !frame.Masked {
		return nil
	}
	entry, err := record.DecodeEntry(frame.GetEntry()) // copies the bytes
	if err != nil {
		return err
	}
	for _, d := range entry.GetDecisions() {
		for _, r := range d.GetRecords() {
			for kind, content := range r.ProtoReflect().Range {
				for _, field := range secretFields[kind.Number()] {
					clear(content.Message().Get(field).Bytes())
				}
			}
		}
	}
	frame.Entry, err = proto.MarshalOptions{Deterministic: true}.Marshal(entry)
	return err
}
