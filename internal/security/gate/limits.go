package gate

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/tap"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/quorate/quorate/internal/security"
)

// gRPC receives and decodes a request before the gate can check rights. These limits apply before that.
const (
	// headerBytesMax limits the metadata of a call. The default of gRPC is 16 MiB.
	headerBytesMax = 64 << 10
	// userCallsMax limits the concurrent calls of one user with a certificate. It does not apply to super users.
	userCallsMax = 16
	// itemsMax limits the items in all lists of a request. An empty item needs itemBytesMin bytes in the request, but 400
	// bytes of memory with its result. A forwarded Kafka request always has fewer items.
	itemsMax     = 300_000
	itemBytesMin = 2
)

// userCalls enforces userCallsMax.
type userCalls struct {
	authorizer *security.Authorizer

	mu   sync.Mutex
	open []userCall // may include calls that have ended
}

type userCall struct {
	principal string
	ctx       context.Context // ends with the call
}

// admit is called when the headers of a call have arrived.
func (u *userCalls) admit(ctx context.Context, _ *tap.Info) (context.Context, error) {
	from := identityOf(ctx)
	principal := from.caller.Principal
	if !from.tls || from.caller.IsNode() || u.authorizer.IsSuperUser(principal) {
		return ctx, nil
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.open = slices.DeleteFunc(u.open, func(c userCall) bool { return c.ctx.Err() != nil })
	n := 0
	for _, c := range u.open {
		if c.principal == principal {
			n++
		}
	}
	if n >= userCallsMax {
		return ctx, status.Errorf(codes.Unavailable, "%s has reached the limit of %d concurrent calls: retry when one has ended", principal, userCallsMax)
	}
	u.open = append(u.open, userCall{principal, ctx})
	return ctx, nil
}

// limitedCodec is the codec for protobuf. It enforces itemsMax.
type limitedCodec struct{ encoding.CodecV2 }

func (c limitedCodec) Unmarshal(data mem.BufferSlice, v any) error {
	if m, ok := v.(proto.Message); ok && data.Len() > itemsMax*itemBytesMin {
		if n := countItems(m.ProtoReflect().Descriptor(), data.Materialize()); n > itemsMax {
			return fmt.Errorf("the request has %d items, the limit is %d: split it", n, itemsMax)
		}
	}
	return c.CodecV2.Unmarshal(data, v)
}

// countItems returns the number of items in all lists of an encoded message. A packed list of numbers counts as one item.
func countItems(d protoreflect.MessageDescriptor, b []byte) (n int) {
	for len(b) > 0 {
		number, kind, size := protowire.ConsumeField(b)
		if size < 0 {
			break // the decoder stops here too
		}
		if f := d.Fields().ByNumber(number); f != nil && kind == protowire.BytesType {
			if f.Cardinality() == protoreflect.Repeated {
				n++
			}
			if f.Message() != nil {
				_, _, tagSize := protowire.ConsumeTag(b)
				value, _ := protowire.ConsumeBytes(b[tagSize:])
				n += countItems(f.Message(), value)
			}
		}
		b = b[size:]
	}
	return n
}
