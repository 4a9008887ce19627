package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// Two quorums can have the same cluster id, for example after a removed controller was formatted as a new quorum. They
// are distinguished by the directories of their controllers. A voter stays known to its quorum for ever, as a member or
// as a removed controller. So two controllers with the same history have a directory in common. Every release reports
// these directories in NodeStatus.

// ErrOtherQuorum is wrapped by the error for a controller that has the right cluster id, but another history.
var ErrOtherQuorum = errors.New("client: the controller belongs to another quorum with the same cluster id")

type nodeStatus = controllerpb.NodeStatusResponse

// directory identifies a controller in its quorum.
type directory struct {
	node int32
	id   string
}

// directoriesOf returns the members and the removed controllers in a status.
func directoriesOf(s *nodeStatus) []directory {
	var out []directory
	for _, m := range s.GetMembers() {
		out = append(out, directory{m.GetNodeId(), string(m.GetDirectoryId())})
	}
	for _, r := range s.GetRemoved() {
		out = append(out, directory{r.GetControllerId(), string(r.GetDirectoryId())})
	}
	return out
}

// AreUnrelated reports whether two controllers have quorums without a common directory. It returns false if one of them
// has no quorum yet.
func AreUnrelated(a, b *controllerpb.NodeStatusResponse) bool {
	known := directoriesOf(a)
	return len(a.GetMembers()) > 0 && len(b.GetMembers()) > 0 &&
		!slices.ContainsFunc(directoriesOf(b), func(d directory) bool { return slices.Contains(known, d) })
}

// Displaces reports whether the status of one controller shows that another controller must not be used.
//
// Of two unrelated quorums, one has precedence (see precedence). Related quorums can still have different histories, if
// a controller was formatted again with its old directory id. Such a controller reports itself as active, although the
// other one has applied more entries and has a voter that it has never seen. A deposed leader looks the same, and must
// not be used either.
func Displaces(winner, loser *controllerpb.NodeStatusResponse) bool {
	switch {
	case winner.GetStateReason() != "" || len(loser.GetMembers()) == 0 || winner.GetClusterId() != loser.GetClusterId():
		return false
	case AreUnrelated(winner, loser):
		return precedence(winner, loser) > 0
	}
	_, active := Answer{Status: loser}.active()
	known := directoriesOf(loser)
	return active && winner.GetLineage() == loser.GetLineage() && winner.GetAppliedIndex() > loser.GetAppliedIndex() &&
		slices.ContainsFunc(winner.GetMembers(), func(m *controllerpb.QuorumMember) bool {
			return m.GetVoter() && !slices.Contains(known, directory{m.GetNodeId(), string(m.GetDirectoryId())})
		})
}

// precedence compares two unrelated quorums. The first difference decides: the newer lineage, the one with brokers, the
// one that has removed a node id of the other, the longer log.
func precedence(a, b *nodeStatus) int {
	brokers := 0
	if a.RegisteredBrokers != nil && b.RegisteredBrokers != nil {
		brokers = cmp.Compare(min(a.GetRegisteredBrokers(), 1), min(b.GetRegisteredBrokers(), 1))
	}
	return cmp.Or(cmp.Compare(a.GetLineage(), b.GetLineage()), brokers, cmp.Compare(hasRemoved(a, b), hasRemoved(b, a)),
		cmp.Compare(max(a.GetAppliedIndex(), a.GetLastLogIndex()), max(b.GetAppliedIndex(), b.GetLastLogIndex())))
}

// hasRemoved returns 1 if a has removed a controller with the node id of a member of b, otherwise 0.
func hasRemoved(a, b *nodeStatus) int {
	for _, r := range a.GetRemoved() {
		if slices.ContainsFunc(b.GetMembers(), func(m *controllerpb.QuorumMember) bool { return m.GetNodeId() == r.GetControllerId() }) {
			return 1
		}
	}
	return 0
}

// Home returns the newest status from the quorum that the client uses, or nil. The caller must not change it.
func (c *Client) Home() *controllerpb.NodeStatusResponse {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.home
}

// Pin binds the client to the quorum of a result of [Client.Home]. The client then ignores unrelated quorums even if
// they have precedence, except after an offline recovery.
func (c *Client) Pin(home *controllerpb.NodeStatusResponse) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.home, c.pinned = home, true
}

// CheckQuorum returns an error if the controller at an address does not answer, or belongs to another quorum than the
// one that the client uses. It does not check the cluster id.
func (c *Client) CheckQuorum(ctx context.Context, address string) error {
	if c.Home() == nil {
		_, _ = c.locate(ctx, 0) // without an active controller there is nothing to compare with
	}
	var none *NoStatusError
	if a := c.ask(ctx, address); errors.As(a.Err, &none) && (isTransport(none.Err) || errors.Is(none.Err, ErrOtherQuorum)) {
		return none.Err
	}
	return nil
}

// admit compares the status of a controller with the quorum that the client uses. It returns false if the controller
// must be ignored. A controller that has left its quorum is admitted, because it only reports the reason.
func (c *Client) admit(a Answer) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	s, home := a.Status, c.home
	switch unrelated := AreUnrelated(home, s); {
	case home == nil || s.GetStateReason() != "" || len(s.GetMembers()) == 0:
	case s.GetLineage() > home.GetLineage():
		c.home = s
	case unrelated && c.pinned, Displaces(home, s):
		if c.active != nil && c.active.Address == a.Address {
			c.active = nil
		}
		return false
	case unrelated: // the client has used the wrong quorum, whose epochs mean nothing in this one
		c.home, c.active, c.epoch = s, nil, rank{}
	case s.GetLineage() == home.GetLineage() && s.GetAppliedIndex() > home.GetAppliedIndex():
		c.home = s
	}
	return true
}

// otherQuorum returns the answer that replaces the status of an ignored controller.
func otherQuorum(a Answer) Answer {
	return Answer{Address: a.Address, Err: &NoStatusError{
		Reason: fmt.Sprintf("is controller %d of another quorum with the same cluster id", a.Status.GetNodeId()),
		Err: fmt.Errorf("%w: stop controller %d at %s, format it with `quorate format --no-initial-controllers` and add it with `quorate quorum add`",
			ErrOtherQuorum, a.Status.GetNodeId(), a.Address),
	}}
}

// dropDisplaced replaces each status that another one displaces by an error.
func (s *sweep) dropDisplaced() {
	for i, a := range s.answers {
		if a.Err == nil && a.Status.GetStateReason() == "" && slices.ContainsFunc(s.answers, func(b Answer) bool { return Displaces(b.Status, a.Status) }) {
			s.answers[i] = otherQuorum(a)
			s.answered--
		}
	}
}

// awaitsStranger reports whether a configured address has not answered yet and is no member of the quorum of home. Its
// answer may displace this quorum.
func (s *sweep) awaitsStranger(configured []string, home *nodeStatus) bool {
	return len(home.GetMembers()) > 0 && slices.ContainsFunc(configured, func(address string) bool {
		return s.answerOf(address).Address == "" &&
			!slices.ContainsFunc(home.GetMembers(), func(m *controllerpb.QuorumMember) bool { return m.GetGrpcAddress() == address })
	})
}

// answerOf returns the answer from an address, or the zero value.
func (s *sweep) answerOf(address string) Answer {
	if i := slices.IndexFunc(s.answers, func(a Answer) bool { return a.Address == address }); i >= 0 {
		return s.answers[i]
	}
	return Answer{}
}
