package dev

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/chaos"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/env/faultenv"
	"github.com/quorate/quorate/internal/waittest"
)

// stopped returns the supervisor of a cluster whose nodes do not run, and a client for its endpoint.
func stopped(t *testing.T) (*supervisor, *Faults) {
	t.Helper()
	t.Setenv("TMPDIR", t.TempDir())
	e := env.OS("")
	s := &supervisor{env: e, dir: t.TempDir(), processes: map[int]*process{}, options: Options{Stderr: io.Discard, Faults: true}}
	var err error
	if s.cluster, err = open(e, defaults(), s.dir, new(reservedPorts)); err != nil {
		t.Fatal(err)
	}
	listener, err := e.Network.Listen(t.Context(), host+":0")
	if err != nil {
		t.Fatal(err)
	}
	s.faultAddress, s.faultToken = listener.Addr().String(), "right"
	stop, err := s.serveFaults(listener)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	f, err := Connect(e, []string{"localhost:9192"})
	if err != nil {
		t.Fatal(err)
	}
	return s, f
}

// The nodes get a rule for each direction. Healing a connection or a disk does not end other faults.
func TestFaultsBecomeRules(t *testing.T) {
	s, faults := stopped(t)
	inject := func(f chaos.Fault) {
		t.Helper()
		if err := faults.Inject(t.Context(), f); err != nil {
			t.Errorf("%+v: %v", f, err)
		}
	}
	rules := func(id string) string {
		n, err := s.node(id)
		if err != nil {
			t.Fatal(err)
		}
		r := s.rules(n)
		var links []string
		for _, l := range r.Links {
			links = append(links, fmt.Sprintf("%s-%s %s", l.From, l.To, strings.TrimSuffix(effect(l), " ")))
		}
		return fmt.Sprint(strings.Join(links, ", "), " disk ", r.DiskDelay, r.DiskFull)
	}
	inject(chaos.Fault{Kind: chaos.Cut, Node: "1", Peer: "2", OneWay: true})
	inject(chaos.Fault{Kind: chaos.Delay, Node: "1001", Delay: time.Second})
	inject(chaos.Fault{Kind: chaos.Drop, Node: "3", Peer: chaos.Clients})
	inject(chaos.Fault{Kind: chaos.SlowDisk, Node: "1", Delay: time.Millisecond})
	inject(chaos.Fault{Kind: chaos.FullDisk, Node: "2"})
	if got, want := rules("1"), "1-2 cut, 1001-* 1s, *-1001 1s, 3-clients drop, clients-3 drop disk 1ms false"; got != want {
		t.Errorf("node 1: %s\nwant %s", got, want)
	}
	inject(chaos.Fault{Kind: chaos.Heal, Node: "2", Peer: "1"})
	inject(chaos.Fault{Kind: chaos.Heal, Node: "1001", Peer: chaos.Everyone})
	inject(chaos.Fault{Kind: chaos.Heal, Node: "1"})
	if got, want := rules("2"), "3-clients drop, clients-3 drop disk 0s true"; got != want {
		t.Errorf("node 2: %s\nwant %s", got, want)
	}
	state, err := faults.State(t.Context())
	if err != nil || len(state.Faults) != 2 || len(state.Nodes) != 6 || state.Nodes[0] != (chaos.Node{ID: 1, Broker: true, State: chaos.Ended}) {
		t.Errorf("%+v, %v", state, err)
	}
}

func TestTimedFaultLeavesPermanentFault(t *testing.T) {
	for _, oneWay := range []bool{false, true} {
		s, faults := stopped(t)
		permanent := chaos.Fault{Kind: chaos.Cut, Node: "1", Peer: "2"}
		timed := FaultRequest{Fault: chaos.Fault{Kind: chaos.Cut, Node: "1", Peer: "2", OneWay: oneWay}, For: time.Millisecond}
		for _, r := range []FaultRequest{{Fault: permanent}, {Fault: permanent}, timed} {
			if _, err := faults.Request(t.Context(), r); err != nil {
				t.Fatal(err)
			}
		}
		waittest.For(t, time.Minute, "one fault is left", waittest.True(func() bool { return len(s.state().Faults) < 2 }))
		if left := s.state().Faults; len(left) != 1 || left[0] != permanent {
			t.Errorf("one way %v: the faults are %v, want %v", oneWay, left, permanent)
		}
	}
}

// A node that was stopped with SIGSTOP answers late.
func TestFaultChannelWorksAfterTimeout(t *testing.T) {
	inherited, own, err := descriptors(true)
	if err != nil {
		t.Fatal(err)
	}
	defer inherited.Close()
	defer own.Close()
	c := newFaultChannel(own)
	c.sequence = 2
	fmt.Fprint(inherited, `{"seque`)
	_, err = c.answers.Peek(1)
	if err := errors.Join(err, own.SetDeadline(time.Unix(1, 0))); err != nil {
		t.Fatal(err)
	}
	if _, err := c.await(); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatal(err)
	}
	fmt.Fprint(inherited, "nce\":1}\n{\"sequence\":2}\n")
	if err := own.SetDeadline(time.Time{}); err != nil {
		t.Fatal(err)
	}
	if a, err := c.await(); err != nil || a.Sequence != 2 {
		t.Errorf("%+v, %v", a, err)
	}
}

func TestFaultWithUnknownFieldIsRefused(t *testing.T) {
	_, faults := stopped(t)
	request := map[string]string{"kind": "cut", "node": "1", "pear": "2"}
	if err := faults.do(t.Context(), http.MethodPost, "/faults", request, new(FaultResult)); err == nil || !strings.Contains(err.Error(), `unknown field "pear"`) {
		t.Error(err)
	}
}

func effect(l faultenv.LinkRule) string {
	switch {
	case l.Cut:
		return "cut"
	case l.Drop:
		return "drop"
	}
	return l.Delay.String()
}

func TestFaultsAreRefused(t *testing.T) {
	_, faults := stopped(t)
	for _, c := range []struct {
		request FaultRequest
		want    string
	}{
		{FaultRequest{Fault: chaos.Fault{Kind: chaos.Kill, Node: "7"}}, `no node "7"; its nodes are 1001, 1002, 1003, 1, 2, 3; a node can also be named by its role`},
		{FaultRequest{Fault: chaos.Fault{Kind: chaos.Kill, Node: "2"}}, "broker 2 has ended; start it with: quorate fault restart 2"},
		{FaultRequest{Fault: chaos.Fault{Kind: chaos.Wipe, Node: "2"}, For: time.Second}, "wipe cannot end after 1s"},
		{FaultRequest{Fault: chaos.Fault{Kind: chaos.Cut, Node: "2", Peer: "2"}}, "both ends of the connection are node 2"},
		{FaultRequest{Fault: chaos.Fault{Kind: chaos.Cut, Node: "1001", Peer: chaos.Clients}}, "controller 1001 has no Kafka clients"},
		{FaultRequest{Fault: chaos.Fault{Kind: chaos.SlowDisk, Node: "2"}}, "the delay is 0s"},
		{FaultRequest{Fault: chaos.Fault{Kind: "melt", Node: "2"}}, `the fault "melt" does not exist`},
		{FaultRequest{Fault: chaos.Fault{Kind: chaos.Kill, Node: "leader:orders"}}, `"orders" is not the name of a partition`},
	} {
		_, err := faults.Request(t.Context(), c.request)
		var refused *FaultError
		if !errors.As(err, &refused) || !strings.Contains(refused.Message, c.want) {
			t.Errorf("%+v: %v, want %s", c.request, err, c.want)
		}
	}
}

// Requests need the token, which is in a file that only the current user can read.
func TestFaultsNeedTheToken(t *testing.T) {
	s, _ := stopped(t)
	handler := s.faultHandler(t.Context(), s.faultToken)
	for token, want := range map[string]int{"": 401, "Bearer wrong": 401, "Bearer right": 200} {
		r := httptest.NewRequest(http.MethodGet, "/faults", nil)
		r.Header.Set("Authorization", token)
		w := httptest.NewRecorder()
		if handler.ServeHTTP(w, r); w.Code != want {
			t.Errorf("%q: %d, want %d", token, w.Code, want)
		}
	}
	if _, err := Connect(s.env, []string{"localhost:1"}); err == nil || !strings.Contains(err.Error(), "quorate dev --faults") {
		t.Errorf("a cluster without faults: %v", err)
	}
}
