package metadatastream

import (
	"math/rand/v2"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/quorate/quorate/fsm/image"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

func TestTokenIsReadBackAndEachChangeIsDetected(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 1000 {
		at := image.Position{Lineage: image.LineageNumber(r.Int32()), Offset: image.MetadataOffset(r.Int64()), Chain: image.Chain(r.Uint64())}
		want := token{tokenVersion, at, r.Uint32(), r.Uint32(), r.Uint32()}
		text := []byte(want.String())
		if got, err := parseToken(string(text)); got != want || err != nil {
			t.Fatalf("%s gives %v, %v", text, got, err)
		}
		i := r.IntN(len(text))
		text[i] ^= 1 << r.IntN(8)
		for _, damaged := range [][]byte{text, text[:i]} {
			if _, err := parseToken(string(damaged)); err == nil {
				t.Fatalf("%q is accepted", damaged)
			}
		}
	}
}

func FuzzToken(f *testing.F) {
	f.Add(token{Version: tokenVersion}.String())
	f.Fuzz(func(t *testing.T, text string) {
		if got, err := parseToken(text); err == nil && got.String() != text {
			t.Errorf("%q is read as %v", text, got)
		}
	})
}

// A secret in another place of a record would reach observers.
func TestEverySecretFieldIsMasked(t *testing.T) {
	found := 0
	var walk func(m protoreflect.MessageDescriptor, depth int)
	walk = func(m protoreflect.MessageDescriptor, depth int) {
		for i := range m.Fields().Len() {
			f := m.Fields().Get(i)
			if options, _ := f.Options().(*descriptorpb.FieldOptions); options.GetDebugRedact() {
				if found++; depth != 1 || f.Kind() != protoreflect.BytesKind || f.IsList() {
					t.Errorf("maskSecrets does not support %s", f.FullName())
				}
			}
			if f.Message() != nil {
				walk(f.Message(), depth+1)
			}
		}
	}
	walk(new(metadatapb.Record).ProtoReflect().Descriptor(), 0)
	if found != 4 {
		t.Errorf("records have %d secret fields, but Image.WithoutSecrets masks 4: extend it", found)
	}
}
