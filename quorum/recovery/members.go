package recovery

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/quorum/raftnode"
)

// probeTimeout limits the check whether a member runs.
const probeTimeout = 3 * time.Second

// Found is what the recovery has found out about a member of the quorum.
type Found string

const (
	// Given means that the member's data directory was given to the recovery, so its log is available.
	Given Found = "given"
	// Answers means that the member runs and answers.
	Answers Found = "answers"
	// Silent means that the member does not answer, and that its data directory was not given. It may be lost or only
	// unreachable.
	Silent Found = "silent"
	// Lost means that the member is the node on which the recovery runs, and that its own data directory is empty or
	// was excluded.
	Lost Found = "lost"
)

// Member is a voter of the newest configuration.
type Member struct {
	raftnode.Server
	Found Found
	// Why is the error if the member did not answer.
	Why string
	// Lineage is the number of the newest lineage that the member has seen. It is set only if the member answers. See
	// [image.LineageNumber].
	Lineage int32
}

// surveyMembers returns the voters in c with what is known about each. It asks all of them at the same time.
func surveyMembers(ctx context.Context, o Options, c raftnode.Configuration, sources []Source) []Member {
	var out []Member
	for _, s := range c.Servers {
		if s.Voter {
			out = append(out, Member{Server: s})
		}
	}
	prober := raftnode.Prober{Env: o.Env, TLS: o.TLS, ClusterID: o.ClusterID, From: o.Self.ID, Lineage: raftnode.NoLineage}
	var asked sync.WaitGroup
	for i := range out {
		m := &out[i]
		given := slices.ContainsFunc(sources, func(s Source) bool { return s.ID == m.ID })
		if m.ID == o.Self.ID {
			if m.Found = Lost; given {
				m.Found = Given
			}
			continue
		}
		asked.Go(func() {
			said, err := probe(ctx, prober, m.Server)
			if err == nil && !said.Is(m.ID) {
				err = fmt.Errorf("%s listens there", said.Listener)
			}
			switch {
			case err == nil:
				m.Found, m.Lineage = Answers, said.Lineage
			case given:
				m.Found = Given
			default:
				m.Found, m.Why = Silent, err.Error()
			}
		})
	}
	asked.Wait()
	return out
}

// probe asks one member. A slow lookup of its name must not make a running member look lost.
func probe(ctx context.Context, prober raftnode.Prober, member raftnode.Server) (raftnode.Probed, error) {
	for {
		slowLookup := env.WatchLookup(member.Address)
		limited, cancel := context.WithTimeout(ctx, probeTimeout)
		said, err := prober.Probe(limited, member)
		cancel()
		if err == nil || !slowLookup(ctx) {
			return said, err
		}
	}
}

// RefusedError is the reason why a recovery is refused.
type RefusedError struct {
	Reason string
	// Forcible reports whether the operator can override the refusal with --force.
	Forcible bool
}

func (e *RefusedError) Error() string {
	if e.Forcible {
		return e.Reason + "; if you are sure, use --force"
	}
	return e.Reason
}

// judge refuses a recovery if the quorum has a majority, or may still have one.
func judge(self raftnode.ServerID, members []Member) error {
	by := map[Found][]string{}
	for _, m := range members {
		by[m.Found] = append(by[m.Found], m.ID.String())
	}
	majority := len(members)/2 + 1
	switch {
	case len(by[Answers]) >= majority:
		return &RefusedError{Reason: fmt.Sprintf("%d of %d voters answer (%s), a majority, so the quorum has lost nothing: start this node, and it catches up automatically",
			len(by[Answers]), len(members), strings.Join(by[Answers], ", "))}
	case len(members) == 1 && members[0].ID == self:
		return &RefusedError{Forcible: true, Reason: "this node is the only voter of its quorum, so no majority was lost: start it"}
	case len(by[Answers]) > 0:
		return &RefusedError{Forcible: true, Reason: fmt.Sprintf("%s answers, and its log may be longer than the given ones: stop it and give its data directory with --directory",
			strings.Join(by[Answers], ", "))}
	case len(by[Lost]) > 0 && len(by[Given]) < majority:
		return &RefusedError{Forcible: true, Reason: fmt.Sprintf("the node's own directory has no readable log, and directories of only %d of %d voters were given, not a majority: "+
			"what only the others had committed would be lost; give more of their data directories with --directory", len(by[Given]), len(members))}
	case len(by[Silent]) > 0:
		return &RefusedError{Forcible: true, Reason: fmt.Sprintf("whether %s are gone cannot be determined: they do not answer at their RAFT addresses, and their data directories were not given; "+
			"start them if they can be started, or give copies of their data directories with --directory", strings.Join(by[Silent], ", "))}
	}
	return nil
}

// judgeLineages refuses a recovery if the quorum was already recovered on another controller. A second recovery would
// create a second log that continues from the same entries.
//
// own is the lineage of the most complete log. judgeLineages also returns the newest lineage that is recorded in the
// given directories, or 0 if none is newer than own. A forced recovery needs this number, because the new lineage must
// have a higher one.
func judgeLineages(own image.LineageNumber, members []Member, sources []Source) (above image.LineageNumber, err error) {
	for _, m := range members {
		if m.Found == Answers && image.LineageNumber(m.Lineage) > own {
			return 0, &RefusedError{Reason: fmt.Sprintf("controller %s is running with lineage %d of the log, but the given directories have lineage %d: the quorum was already recovered there; "+
				"format this node again and add it there with `quorate quorum add`", m.ID, m.Lineage, own)}
		}
	}
	for _, s := range sources {
		if s.Superseded == nil || image.LineageNumber(s.Superseded.Lineage) <= own {
			continue
		}
		if l := image.LineageNumber(s.Superseded.Lineage); l > above {
			above = l
			err = &RefusedError{Forcible: true, Reason: fmt.Sprintf("%[1]s has lineage %[2]d, but %[3]s has begun lineage %[4]d: recover from %[3]s, otherwise its newer records are lost",
				s.Path, own, s.Superseded.By, l)}
		}
	}
	return above, err
}
