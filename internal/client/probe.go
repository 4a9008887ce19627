package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/security/certs"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// Answer is the response of one controller to a NodeStatus request.
type Answer struct {
	Address string
	// Status is the response. If the controller did not answer, Status is nil and Err is the reason.
	Status *controllerpb.NodeStatusResponse
	Err    error
}

// reason returns the reason why there is no status, as text for an error message.
func (a Answer) reason() string {
	var e *NoStatusError
	if errors.As(a.Err, &e) {
		return e.Reason
	}
	return silent
}

// active returns the controller that has answered. It returns false if this controller is not active.
func (a Answer) active() (Controller, bool) {
	named := a.Status.GetActiveController()
	if named == nil || named.GetNodeId() != a.Status.GetNodeId() {
		return Controller{}, false
	}
	return Controller{ID: named.GetNodeId(), Address: a.Address, ControllerEpoch: named.GetControllerEpoch(), Lineage: named.GetLineage()}, true
}

// addresses returns the addresses of all controllers in the response.
func (a Answer) addresses() []string {
	var out []string
	if named := a.Status.GetActiveController(); named.GetAddress() != "" {
		out = append(out, named.GetAddress())
	}
	for _, m := range a.Status.GetMembers() {
		if m.GetGrpcAddress() != "" {
			out = append(out, m.GetGrpcAddress())
		}
	}
	return out
}

// Statuses requests the status of every known controller. If a response contains the address of another controller,
// Statuses also requests the status of that controller. It returns when all have answered, or after [ProbeTimeout], which
// does not include the first lookup of a host name. The result is ordered like [Client.Known].
func (c *Client) Statuses(ctx context.Context) []Answer {
	s := c.sweep(ctx, func(*sweep) bool { return false }, env.LookupMax)
	order := c.Known()
	slices.SortStableFunc(s.answers, func(a, b Answer) int {
		return slices.Index(order, a.Address) - slices.Index(order, b.Address)
	})
	return s.answers
}

// sweep is one round of NodeStatus requests to all controllers.
type sweep struct {
	answers  []Answer
	asked    []string
	answered int // number of answers without an error
}

// majority reports whether more than half of the controllers have answered. Those of other quorums do not count.
func (s *sweep) majority() bool {
	controllers := len(s.asked)
	for _, a := range s.answers {
		if errors.Is(a.Err, ErrOtherQuorum) {
			controllers--
		}
	}
	return 2*s.answered > controllers
}

// newest returns the highest rank in all responses. It also includes the lineages in responses that name no active
// controller. This is necessary after an offline recovery of the quorum: a controller may still be active in the old
// lineage, while no controller is active in the new lineage yet. The client must not use the old controller.
func (s *sweep) newest() rank {
	var newest rank
	for _, a := range s.answers {
		newest = newest.orHigher(rankOf(a.Status.GetActiveController())).orHigher(rank{lineage: lineageOf(a.Status)})
	}
	return newest
}

// activeController returns the controller that reports itself as active with the newest rank. It returns false if there
// is none, or if the newest rank is below floor.
func (s *sweep) activeController(floor rank) (Controller, bool) {
	newest := s.newest().orHigher(floor)
	for _, a := range s.answers {
		if active, ok := a.active(); ok && active.rank() == newest {
			return active, true
		}
	}
	return Controller{}, false
}

// denied returns a [*Refusal] if no controller has sent its status, and one has refused it for lack of rights.
func (s *sweep) denied() error {
	for _, a := range s.answers {
		if r, ok := AsRefusal(a.Err); ok && s.answered == 0 && r.Code == controllerpb.ErrorCode_ERROR_CODE_CLUSTER_AUTHORIZATION_FAILED {
			return r
		}
	}
	return nil
}

// why returns a summary of all responses in one line, for an error message.
func (s *sweep) why() string {
	var parts []string
	for _, address := range s.asked {
		i := slices.IndexFunc(s.answers, func(a Answer) bool { return a.Address == address })
		switch {
		case i < 0:
			parts = append(parts, address+" does not answer")
		case s.answers[i].Err != nil:
			parts = append(parts, address+" "+s.answers[i].reason())
		case s.answers[i].Status.GetStateReason() != "":
			parts = append(parts, address+" says: "+s.answers[i].Status.GetStateReason())
		case s.answers[i].Status.GetActiveController() == nil:
			parts = append(parts, fmt.Sprintf("%s is %s and does not know one", address, s.answers[i].Status.GetState()))
		default:
			parts = append(parts, fmt.Sprintf("%s names node %d", address, s.answers[i].Status.GetActiveController().GetNodeId()))
		}
	}
	return strings.Join(parts, "; ")
}

// sweep sends NodeStatus requests to all known controllers at the same time. It returns at the first of these events:
//   - enough returns true after a response.
//   - All controllers have answered.
//   - After a majority has answered, the duration in the parameter grace has passed.
//   - [ProbeTimeout] has passed.
func (c *Client) sweep(ctx context.Context, enough func(*sweep) bool, grace time.Duration) *sweep {
	ctx, cancel := context.WithCancel(ctx)
	s := &sweep{}
	limit, release := context.WithTimeout(ctx, ProbeTimeout)
	defer release()
	results := make(chan Answer)
	pending := 0
	ask := func(addresses []string) {
		for _, a := range addresses {
			if len(s.asked) < controllersMax && !slices.Contains(s.asked, a) {
				s.asked = append(s.asked, a)
				pending++
				go func(limit context.Context) { results <- c.askWithin(ctx, limit, a) }(limit)
			}
		}
	}
	defer func() {
		cancel()
		for ; pending > 0; pending-- {
			<-results // the remaining requests end with the context
		}
	}()
	ask(c.Known())
	var over <-chan time.Time
	for pending > 0 {
		select {
		case a := <-results:
			pending--
			s.answers = append(s.answers, a)
			if a.Err == nil {
				s.answered++
				if limit.Err() != nil { // after a slow lookup
					again, release := context.WithTimeout(ctx, ProbeTimeout)
					defer release()
					limit = again
				}
				ask(c.learnFrom(a))
				s.dropDisplaced()
			}
		case <-over:
			s.noteSilent("did not answer in time")
			return s
		}
		if enough(s) {
			return s
		}
		if over == nil && s.majority() {
			t := time.NewTimer(grace)
			defer t.Stop()
			over = t.C
		}
	}
	return s
}

// noteSilent adds an error for each controller that has not answered.
func (s *sweep) noteSilent(why string) {
	for _, address := range s.asked {
		if !slices.ContainsFunc(s.answers, func(a Answer) bool { return a.Address == address }) {
			s.answers = append(s.answers, Answer{Address: address, Err: errors.New(why)})
		}
	}
}

// learnFrom stores the controller addresses in a response, and returns them.
func (c *Client) learnFrom(a Answer) []string {
	addresses := a.addresses()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.learn(addresses...)
	return addresses
}

// askWithin is like ask, and ends with limit, which is derived from ctx. If the lookup of the host name has used up the
// time, it asks again.
func (c *Client) askWithin(ctx, limit context.Context, address string) Answer {
	slowLookup := env.WatchLookup(address)
	if a := c.ask(limit, address); a.Err == nil || limit.Err() == nil || !slowLookup(ctx) {
		return a
	}
	limit, cancel := context.WithTimeout(ctx, ProbeTimeout)
	defer cancel()
	return c.ask(limit, address)
}

// ask sends a NodeStatus request to one controller.
func (c *Client) ask(ctx context.Context, address string) Answer {
	cc, err := c.ConnTo(certs.AnyController, address)
	if err != nil {
		return Answer{Address: address, Err: err}
	}
	status, err := controllerpb.NewReaderApiClient(cc).NodeStatus(ctx, &controllerpb.NodeStatusRequest{})
	if err != nil {
		return Answer{Address: address, Err: &NoStatusError{Reason: reasonOf(c.dials.last(address), err), Err: err}}
	}
	if c.cfg.ClusterID != "" && status.GetClusterId() != c.cfg.ClusterID {
		c.warnForeign(address, status.GetClusterId())
		return Answer{Address: address, Err: &NoStatusError{Reason: fmt.Sprintf("belongs to cluster %s, not to %s", status.GetClusterId(), c.cfg.ClusterID)}}
	}
	a := Answer{Address: address, Status: status}
	if !c.admit(a) {
		return otherQuorum(a)
	}
	c.recordLineage(lineageOf(status))
	return a
}

// warnForeign logs once that an address belongs to another cluster.
func (c *Client) warnForeign(address, clusterID string) {
	c.mu.Lock()
	before, known := c.foreign[address]
	if len(c.foreign) >= connectionsMax {
		clear(c.foreign)
	}
	c.foreign[address] = clusterID
	c.mu.Unlock()
	if !known || before != clusterID {
		c.logger.Warn("the controller at this address belongs to another cluster", "address", address, "clusterId", clusterID, "ownClusterId", c.cfg.ClusterID,
			"action", "correct controller.quorum.bootstrap.servers, or format this node for the other cluster in an empty directory")
	}
}

// round is one search for the active controller. All callers that wait for the active controller share it.
type round struct {
	done  chan struct{}
	found Controller
	err   error
}

// locate searches for the active controller once. If another goroutine already searches, it waits for the result of
// that search. rounds is the number of failed searches before this one. After each failed search, the next one waits
// longer for slow controllers.
func (c *Client) locate(ctx context.Context, rounds int) (Controller, error) {
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		return Controller{}, ErrClosed
	}
	r := c.round
	if r == nil {
		r = &round{done: make(chan struct{})}
		c.round = r
		grace := min(graceMin<<min(rounds, 8), ProbeTimeout)
		c.wg.Go(func() { c.search(r, grace) })
	}
	c.mu.Unlock()
	select {
	case <-r.done:
		return r.found, r.err
	case <-ctx.Done():
		return Controller{}, &NoControllerError{Reason: context.Cause(ctx)}
	}
}

// search does one search for the active controller and stores the result in r.
func (c *Client) search(r *round, grace time.Duration) {
	c.mu.Lock()
	floor := c.epoch.orHigher(rank{lineage: c.newest.Load()})
	c.mu.Unlock()
	s := c.sweep(c.ctx, func(s *sweep) bool {
		active, found := s.activeController(floor)
		return found && (s.majority() || len(s.answers) == len(s.asked)) && !s.awaitsStranger(c.cfg.Controllers, s.answerOf(active.Address).Status)
	}, grace)
	found, ok := s.activeController(floor)
	if ok {
		r.found = found
		c.follow(found, s.answerOf(found.Address).Status)
	} else if r.err = s.denied(); r.err == nil {
		r.err = &NoControllerError{Reason: errors.New(s.why())}
	}
	c.mu.Lock()
	c.round = nil
	c.mu.Unlock()
	close(r.done)
}
