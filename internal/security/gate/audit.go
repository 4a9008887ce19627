package gate

import (
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/quorate/quorate/internal/client"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// summaryBytesMax is the length at which the summary of a request ends. The metadata log contains the whole change.
const summaryBytesMax = 1024

// auditChange writes the outcome of an administrative request to the audit log. A request that has changed nothing counts
// as failed, because the audit log limits only the lines of failures.
func (c *call) auditChange(request, response any, err error) {
	if r, ok := request.(interface{ GetValidateOnly() bool }); ok && r.GetValidateOnly() {
		return
	}
	var what strings.Builder
	if refusal, ok := client.AsRefusal(err); ok {
		if refusal.Code == controllerpb.ErrorCode_ERROR_CODE_NOT_CONTROLLER && !refusal.OutcomeUnknown {
			return // the caller repeats the request at the active controller
		}
		err = refusal
	} else if m, ok := response.(proto.Message); ok && err == nil {
		switch items, refused, hasItems := resultsOf(m.ProtoReflect()); {
		case hasItems && items == 0:
			err = errors.New("nothing to change")
		case hasItems && items == len(refused):
			err = errors.New(refused[0].KafkaName())
		case len(refused) > 0:
			fmt.Fprintf(&what, "%d of %d items refused, the first with %s: ", len(refused), items, refused[0].KafkaName())
		}
	}
	if m, ok := request.(proto.Message); ok {
		summarize(&what, m.ProtoReflect())
	}
	c.Audit.Change(c.caller, c.method, what.String(), requestIDOf(request), err)
}

// resultsOf returns the number of results in a response, and the error codes among them. hasItems is false if this type
// of response has no list of results.
func resultsOf(response protoreflect.Message) (items int, refused []controllerpb.ErrorCode, hasItems bool) {
	type result interface{ GetError() *controllerpb.Error }
	fields := response.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		if !f.IsList() || f.Message() == nil || f.Message().Fields().ByName("error") == nil {
			continue
		}
		list := response.Get(f).List()
		items, hasItems = items+list.Len(), true
		for j := range list.Len() {
			if r, ok := list.Get(j).Message().Interface().(result); ok && r.GetError() != nil {
				refused = append(refused, r.GetError().GetCode())
			}
		}
	}
	return items, refused, hasItems
}

// summarize writes the fields of a request as text. It omits the fields that can contain secrets: all bytes except topic
// ids, and the values of configurations.
func summarize(out *strings.Builder, m protoreflect.Message) {
	fields, separator := m.Descriptor().Fields(), ""
	for i := range fields.Len() {
		f := fields.Get(i)
		switch kind, name := f.Kind(), f.Name(); {
		case !m.Has(f), f.IsMap(), name == "request_id", kind == protoreflect.StringKind && name == "value", kind == protoreflect.BytesKind && name != "topic_id":
			continue
		case !f.IsList():
			fmt.Fprintf(out, "%s%s=", separator, name)
			summarizeValue(out, f, m.Get(f))
		default:
			separator += string(name) + "="
			for j, list := 0, m.Get(f).List(); j < list.Len() && out.Len() <= summaryBytesMax; j, separator = j+1, "," {
				out.WriteString(separator)
				summarizeValue(out, f, list.Get(j))
			}
		}
		separator = " "
	}
}

func summarizeValue(out *strings.Builder, f protoreflect.FieldDescriptor, v protoreflect.Value) {
	switch {
	case f.Message() != nil:
		out.WriteByte('{')
		summarize(out, v.Message())
		out.WriteByte('}')
	case f.Enum() != nil && f.Enum().Values().ByNumber(v.Enum()) != nil:
		out.WriteString(string(f.Enum().Values().ByNumber(v.Enum()).Name()))
	case f.Kind() == protoreflect.BytesKind:
		out.WriteString(base64.RawURLEncoding.EncodeToString(v.Bytes()[:min(len(v.Bytes()), summaryBytesMax)]))
	default:
		fmt.Fprintf(out, "%.*s", summaryBytesMax, v.String())
	}
}
