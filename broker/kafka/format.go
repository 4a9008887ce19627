package kafka

import (
	"fmt"
	"math"
	"reflect"
	"sync"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// decodedBytesMax limits the memory of one decoded request, without its records. A decoded request can need 100 times
// more memory than its encoded form, because an empty item has only 2 bytes in a request. For comparison, a
// CreateTopics request for 10,000 topics, each with 3 configs and 3 assigned partitions, needs 14 MiB.
const decodedBytesMax = 16 << 20

// stringBytesMax is the longest string that the protocol allows, also in flexible versions, whose encoding has no limit.
// Records of the coordinators cannot contain longer strings in their keys.
const stringBytesMax = math.MaxInt16

// Estimated memory of a decoded request in addition to the size of its Go types.
const (
	itemBytesMin = 64  // for each item of a list: its result in the response is often larger than a short item
	stringBytes  = 16  // for each string, in addition to its bytes
	tagBytes     = 400 // for each tagged field, in addition to its bytes: the decoder stores unknown tags in maps
)

// format describes how a value is encoded in one version of a request. It contains only what is needed to calculate the
// size of the decoded value.
type format struct {
	kind   formatKind
	wire   int      // size of fixed values in the request
	memory int      // size in memory of an item of a list, or of a nullable structure
	fields []format // of a structure; for a list, the format of its items
}

type formatKind int8

const (
	fixedFormat formatKind = iota
	stringFormat
	bytesFormat
	listFormat
	structFormat
	nullableFormat // a structure that may be null
)

// formats caches the results of newFormat. The key is the API key and the version.
var formats sync.Map

// decodedBytes returns how much memory the decoder will allocate for the body of a request. It allocates nothing
// itself. It stops counting when the result exceeds decodedBytesMax.
func decodedBytes(req kmsg.Request, body []byte) (int, error) {
	id := [...]int16{req.Key(), req.GetVersion()}
	f, ok := formats.Load(id)
	if !ok {
		f, _ = formats.LoadOrStore(id, newFormat(id[0], id[1]))
	}
	m := measurement{Reader: kbin.Reader{Src: body}, flexible: req.IsFlexible()}
	m.add(f.(*format))
	if m.longest > stringBytesMax {
		return 0, fmt.Errorf("%w: a string has %d bytes, limit %d", errMalformed, m.longest, stringBytesMax)
	}
	if !m.Ok() {
		return 0, fmt.Errorf("%w: body is cut", errMalformed)
	}
	return m.memory, nil
}

// measurement reads an encoded request and adds up the memory that the decoded request will need.
type measurement struct {
	kbin.Reader
	flexible bool
	memory   int
	longest  int // length of the longest string
}

// isDone reports whether the measurement can stop, because the request is invalid or too large.
func (m *measurement) isDone() bool {
	return !m.Ok() || m.memory > decodedBytesMax || m.longest > stringBytesMax
}

func (m *measurement) add(f *format) {
	switch f.kind {
	case fixedFormat:
		m.Span(f.wire)
	case stringFormat:
		n := 0
		if m.flexible {
			n = int(m.Uvarint()) - 1
		} else {
			n = int(m.Int16())
		}
		m.longest = max(m.longest, n)
		m.memory += stringBytes + len(m.Span(max(n, 0)))
	case bytesFormat: // not copied
		if m.flexible {
			m.CompactNullableBytes()
		} else {
			m.NullableBytes()
		}
	case listFormat:
		n := arrayLen(&m.Reader, m.flexible)
		m.memory += int(max(n, 0)) * f.memory
		for ; n > 0 && !m.isDone(); n-- {
			m.add(&f.fields[0])
		}
	case nullableFormat:
		if m.Int8() == -1 {
			return
		}
		m.memory += f.memory
		m.addStruct(f)
	case structFormat:
		m.addStruct(f)
	}
}

func (m *measurement) addStruct(f *format) {
	for i := range f.fields {
		m.add(&f.fields[i])
	}
	if !m.flexible {
		return
	}
	for n := m.Uvarint(); n > 0 && !m.isDone(); n-- {
		m.Uvarint()
		// The value can contain lists and further tags, whose items are as short as one byte.
		m.memory += tagBytes + itemBytesMin*len(m.Span(int(m.Uvarint())))
	}
}

func arrayLen(r *kbin.Reader, flexible bool) int32 {
	if flexible {
		return r.CompactArrayLen()
	}
	return r.ArrayLen()
}

// newFormat returns the format of a request.
//
// Package kmsg does not export the schema of the protocol. So newFormat derives the format from encoded requests. It
// changes the value of one field at a time, and compares the encoded request before and after the change:
//
//   - If both are equal, this version does not have the field.
//   - If the size grows by more than the size of the new value, the field is tagged. The encoded request contains a
//     tagged field only if its value is not the default. It then also contains the tag and the length of the field.
//
// The result omits tagged fields, because measurement does not need their format.
func newFormat(key, version int16) *format {
	req := kmsg.RequestForKey(key)
	req.SetVersion(version)
	p := &probe{req}
	return &format{kind: structFormat, fields: p.fields(reflect.ValueOf(req).Elem())}
}

type probe struct{ req kmsg.Request }

// size returns the size of the request when it is encoded.
func (p *probe) size() int { return len(p.req.AppendTo(nil)) }

func (p *probe) fields(v reflect.Value) []format {
	var out []format
	for i := range v.NumField() {
		if name := v.Type().Field(i).Name; name == "Version" || name == "UnknownTags" {
			continue
		}
		f, ok := p.field(v.Field(i))
		switch last := len(out) - 1; {
		case !ok:
		case f.kind == fixedFormat && last >= 0 && out[last].kind == fixedFormat:
			out[last].wire += f.wire
		default:
			out = append(out, f)
		}
	}
	return out
}

// field returns the format of the field v. ok is false if the field is tagged or does not exist in this version. To
// find this out, the method changes v, compares the encoded requests, and restores v (see newFormat).
func (p *probe) field(v reflect.Value) (f format, ok bool) {
	old := reflect.ValueOf(v.Interface())
	before := p.req.AppendTo(nil)
	defer v.Set(old)
	switch v.Kind() {
	case reflect.Struct:
		f = format{kind: structFormat, fields: p.fields(v)}
		return f, f.fields != nil
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		if v.Elem().Kind() == reflect.Struct {
			setDefaults(v)
			f = format{kind: nullableFormat, memory: int(v.Type().Elem().Size()), fields: p.fields(v.Elem())}
			return f, p.size() > len(before)
		}
		v.Elem().SetString("x")
		return format{kind: stringFormat}, p.size() == len(before)+1
	case reflect.String:
		v.SetString(v.String() + "x")
		return format{kind: stringFormat}, p.size() == len(before)+1
	case reflect.Slice:
		return p.list(v, len(before))
	case reflect.Bool:
		v.SetBool(!v.Bool())
	case reflect.Array:
		v.Index(0).SetUint(1)
	case reflect.Float64:
		v.SetFloat(v.Float() + 1)
	case reflect.Uint8, reflect.Uint16, reflect.Uint32:
		v.SetUint(v.Uint() ^ 1)
	default:
		v.SetInt(v.Int() ^ 1)
	}
	after := p.req.AppendTo(nil)
	return format{wire: int(v.Type().Size())}, string(after) != string(before) && len(after) == len(before)
}

// list returns the format of a field that is a list or a byte slice. before is the size of the encoded request with the
// default value of the field.
func (p *probe) list(v reflect.Value, before int) (f format, ok bool) {
	v.Set(reflect.MakeSlice(v.Type(), 2, 2))
	for i := range 2 {
		setDefaults(v.Index(i).Addr())
	}
	two := p.size()
	v.SetLen(1)
	one := p.size()
	if v.Type().Elem().Kind() == reflect.Uint8 {
		return format{kind: bytesFormat}, one == before+1
	}
	f = format{kind: listFormat, memory: max(int(v.Type().Elem().Size()), itemBytesMin)}
	if item, ok := p.field(v.Index(0)); ok {
		f.fields = []format{item}
	}
	return f, one > before && two-one == one-before
}
