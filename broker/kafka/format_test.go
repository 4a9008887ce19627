package kafka

import (
	"errors"
	"log/slog"
	"math"
	"math/rand/v2"
	"net"
	"reflect"
	"runtime"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/internal/env"
)

// eachRequest calls f with a new request for every API of the protocol, served or not, in every version.
func eachRequest(f func(name string, req kmsg.Request)) {
	for key := range int16(kmsg.MaxKey + 1) {
		if req := kmsg.RequestForKey(key); req != nil {
			for version := range req.MaxVersion() + 1 {
				req = kmsg.RequestForKey(key)
				req.SetVersion(version)
				f(kmsg.NameForKey(key), req)
			}
		}
	}
}

// The format of a request describes exactly the bytes that kmsg writes.
func TestFormatMatchesTheEncoder(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	eachRequest(func(name string, req kmsg.Request) {
		version := req.GetVersion()
		for range 20 {
			fill(rng, reflect.ValueOf(req).Elem())
			req.SetVersion(version)
			m := measurement{Reader: kbin.Reader{Src: req.AppendTo(nil)}, flexible: req.IsFlexible()}
			m.add(newFormat(req.Key(), version))
			if !m.Ok() || len(m.Src) > 0 {
				t.Fatalf("%s v%d: ok %v, %d bytes left", name, version, m.Ok(), len(m.Src))
			}
		}
	})
}

// eachList calls f for each list in a message, also in items of other lists, while that list has n empty items.
func eachList(v reflect.Value, n int, tagged bool, f func()) {
	for i := range v.NumField() {
		list := v.Field(i)
		if list.Kind() != reflect.Slice || list.Type().Elem().Kind() == reflect.Uint8 {
			continue
		}
		list.Set(reflect.MakeSlice(list.Type(), n, n))
		for k := range n {
			item := list.Index(k)
			setDefaults(item.Addr())
			if tagged && item.Kind() == reflect.Struct {
				item.FieldByName("UnknownTags").Addr().Interface().(*kmsg.Tags).Set(99, nil)
			}
		}
		f()
		list.SetLen(1)
		if list.Index(0).Kind() == reflect.Struct {
			eachList(list.Index(0), n, tagged, f)
		}
		list.SetZero()
	}
}

// allocated returns how many bytes f allocates. Other goroutines can allocate memory meanwhile. So if the result is above
// the limit, it measures again, up to three times.
func allocated(limit int, f func()) (n int) {
	for range 3 {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		f()
		runtime.ReadMemStats(&after)
		if n = int(after.TotalAlloc - before.TotalAlloc); n <= limit {
			break
		}
	}
	return n
}

// The decoder allocates no more memory than decodedBytes returns, for any list of any request. The response of an API that is
// not served has a similar size. Built with the race detector, the decoder allocates each list twice.
func TestDecodedBytes(t *testing.T) {
	const spare = 16 << 10 // for what the runtime allocates meanwhile
	eachRequest(func(name string, req kmsg.Request) {
		for _, tagged := range []bool{false, req.IsFlexible()} {
			eachList(reflect.ValueOf(req).Elem(), 1000, tagged, func() {
				body := req.AppendTo(nil)
				again := kmsg.RequestForKey(req.Key())
				again.SetVersion(req.GetVersion())
				want, err := decodedBytes(again, body)
				limit := 2*want + want/4 + spare
				got := allocated(limit, func() { err = errors.Join(err, decode(again, body)) })
				if err != nil || got > limit {
					t.Errorf("%s v%d with %d bytes: the decoder allocated %d bytes, decodedBytes returned %d, %v", name, req.GetVersion(), len(body), got, want, err)
				}
				limit = 4*want + spare
				if got := allocated(limit, func() { errorResponse(again, kerr.UnsupportedVersion.Code) }); got > limit {
					t.Errorf("%s v%d with %d bytes: the response has %d bytes, the request %d", name, req.GetVersion(), len(body), got, want)
				}
			})
		}
	})
}

// For every served API, a request that needs too much memory is refused before the decoder allocates any.
func TestRefusedRequestsAllocateNothing(t *testing.T) {
	peer, nc := net.Pipe()
	defer peer.Close()
	defer nc.Close()
	s := NewServer(DefaultConfig(), Backend{}, env.OS("").Clock, slog.New(slog.DiscardHandler), nil)
	c := newConn(t.Context(), s, Listener{}, nc)
	for i := range s.table.entries {
		e := &s.table.entries[i]
		for _, version := range []int16{e.min, e.max} {
			req := e.newRequest()
			req.SetVersion(version)
			eachList(reflect.ValueOf(req).Elem(), decodedBytesMax/itemBytesMin+1, false, func() {
				body := req.AppendTo(nil)
				if len(body) < decodedBytesMax/itemBytesMin {
					return // the list is not in this version
				}
				r := &request{header: header{key: e.key, version: version}, entry: e, body: e.newRequest()}
				r.body.SetVersion(version)
				reason := ""
				if got := allocated(64<<10, func() { reason = c.decode(r, body) }); reason != reasonSize || got > 64<<10 {
					t.Errorf("%s v%d with %d bytes: %q after %d allocated bytes, want %q", e.name, version, len(body), reason, got, reasonSize)
				}
			})
		}
	}
}

// For every served API, a request with 10,000 items is small enough: 10,000 topics, or 10,000 partitions of one topic, each
// with lists of 3 items and names of 40 bytes.
func TestTenThousandItemsFit(t *testing.T) {
	table := newTable()
	for i := range table.entries {
		e := &table.entries[i]
		for version := e.min; version <= e.max; version++ {
			for _, counts := range [][]int{{10_000, 3, 3}, {1, 10_000, 3}} {
				req := e.newRequest()
				fillLists(reflect.ValueOf(req).Elem(), counts)
				req.SetVersion(version)
				n, err := decodedBytes(req, req.AppendTo(nil))
				if err != nil || n > decodedBytesMax {
					t.Errorf("%s v%d with %v items: %d bytes, limit %d, %v", e.name, version, counts, n, decodedBytesMax, err)
				}
			}
		}
	}
}

// fillLists gives lists the number of items for their depth, and texts 40 bytes.
func fillLists(v reflect.Value, counts []int) {
	switch v.Kind() {
	case reflect.String:
		v.SetString("a-name-of-ordinary-length-with-40-bytes.")
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fillLists(v.Elem(), counts)
	case reflect.Struct:
		if v.Type() == reflect.TypeFor[kmsg.Tags]() {
			return
		}
		setDefaults(v.Addr())
		for i := range v.NumField() {
			fillLists(v.Field(i), counts)
		}
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			return
		}
		v.Set(reflect.MakeSlice(v.Type(), counts[0], counts[0]))
		for i := range counts[0] {
			fillLists(v.Index(i), counts[1:])
		}
	}
}

// A count of 2³¹−1 at any position of any request allocates nothing for its items. The positions include the count of
// every list and of every set of tagged fields.
func TestHugeCountsAllocateNothing(t *testing.T) {
	const limit = 16 << 10 // for each request
	eachRequest(func(name string, req kmsg.Request) {
		version, count, replaced := req.GetVersion(), kbin.AppendInt32(nil, math.MaxInt32), 4
		fillLists(reflect.ValueOf(req).Elem(), slices.Repeat([]int{1}, 8))
		if req.SetVersion(version); req.IsFlexible() {
			count, replaced = kbin.AppendCompactArrayLen(nil, math.MaxInt32), 1
		}
		valid := req.AppendTo(nil)
		got := allocated(limit*(len(valid)+1), func() {
			for i := range len(valid) - replaced + 1 {
				body := slices.Concat(valid[:i], count, valid[i+replaced:])
				if n, err := decodedBytes(req, body); err == nil && n <= decodedBytesMax {
					_ = decode(req, body)
				}
			}
		})
		if got > limit*(len(valid)+1) {
			t.Errorf("%s v%d: %d bytes allocated for %d positions", name, version, got, len(valid))
		}
	})
}

// The value of a tagged field can contain further tags, which the decoder stores in a map.
func TestNestedTagsAreCounted(t *testing.T) {
	req := &kmsg.FetchRequest{Version: 15}
	for tag := range uint32(10_000) {
		req.ReplicaState.UnknownTags.Set(tag, nil)
	}
	body := req.AppendTo(nil)
	want, err := decodedBytes(req, body)
	if got := allocated(want, func() { err = errors.Join(err, decode(&kmsg.FetchRequest{Version: 15}, body)) }); err != nil || got > want {
		t.Errorf("the decoder allocated %d bytes, decodedBytes returned %d, %v", got, want, err)
	}
}
