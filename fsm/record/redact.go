package record

import (
	"fmt"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// isSecret reports whether a field has the option debug_redact in its .proto file.
func isSecret(fd protoreflect.FieldDescriptor) bool {
	options, _ := fd.Options().(*descriptorpb.FieldOptions)
	return options.GetDebugRedact()
}

// Redact clears the secret fields of a record, and reports whether the record had any. An image rejects such a record
// afterwards.
func Redact(r *metadatapb.Record) bool { return redact(r.ProtoReflect()) }

func redact(m protoreflect.Message) (changed bool) {
	for fd, v := range m.Range {
		switch {
		case isSecret(fd):
			m.Clear(fd)
			changed = true
		case fd.Message() != nil && fd.IsList():
			for i := range v.List().Len() {
				changed = redact(v.List().Get(i).Message()) || changed
			}
		case fd.Message() != nil:
			changed = redact(v.Message()) || changed
		}
	}
	return changed
}

// RedactEntry returns an encoded entry without the secret fields of its records. It does not change its argument, and
// returns it if there are no such fields. Otherwise the checksum chain of the log does not match the result.
func RedactEntry(entry []byte) ([]byte, error) {
	e, err := DecodeEntry(entry)
	if err != nil {
		return nil, err
	}
	if !redact(e.ProtoReflect()) {
		return entry, nil
	}
	redacted, err := marshal.Marshal(e)
	if err != nil {
		return nil, fmt.Errorf("record: encode redacted entry: %w", err)
	}
	return redacted, nil
}
