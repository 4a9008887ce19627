package recovery

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/quorate/quorate/fsm"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/fsm/snapshot"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/security/certs"
	"github.com/quorate/quorate/quorum/raftnode"
)

// termsSkipped is added to the highest term that was found. The sum is the term of the recovered node. It must be
// higher than every term of the lost controllers, and these may have voted in terms that were not found. Clients also
// expect that the controller epoch, which is the Raft term, never decreases.
const termsSkipped = 1000

// Options are the inputs of a recovery.
type Options struct {
	Env *env.Env
	// TLS is the configuration of the RAFT listeners, or nil for plain TCP.
	TLS *certs.Store
	// ClusterID is the id of the cluster to which all directories must belong.
	ClusterID string
	// Self is the node that continues as the only voter. Its address is the RAFT address to which other controllers
	// will connect.
	Self raftnode.Server
	// Directories are the data directories, the node's own first. No process may use them.
	Directories []Directory
	// WithoutOwn excludes the node's own directory, because it is damaged.
	WithoutOwn bool
	// Force continues in spite of a [RefusedError] whose field Forcible is true.
	Force bool
}

// unlessForced returns err, or nil if Force overrides it.
func (o Options) unlessForced(err error) error {
	var refused *RefusedError
	if o.Force && errors.As(err, &refused) && refused.Forcible {
		return nil
	}
	return err
}

// Plan is a prepared recovery: everything that was found and will be written.
type Plan struct {
	// Furthest is the directory with the most complete log. The recovery continues from this log.
	Furthest Source
	// Sources are all directories with Raft state.
	Sources []Source
	// Members are the previous voters.
	Members []Member
	// Before is the state at the end of the most complete log. After is the state with which the recovered node starts.
	Before, After fsm.Position
	// Certain is the part of the most complete log that was certainly committed.
	Certain fsm.Certain
	// Index and Term are the index and the term of the snapshot that contains After.
	Index, Term uint64

	self      raftnode.Server
	clusterID string
}

// Prepare reads the directories, asks the members and computes the state of the recovered node. It changes nothing. It
// returns a [*RefusedError] if the quorum works or may work, or if the node was removed from the quorum. If a directory
// cannot be read, the error names it.
func Prepare(ctx context.Context, o Options) (*Plan, error) {
	p := &Plan{self: o.Self, clusterID: o.ClusterID}
	for i, d := range o.Directories {
		if i == 0 && o.WithoutOwn {
			continue
		}
		s, ok, err := survey(o.Env, d)
		if err != nil {
			how := "omit this one"
			if i == 0 {
				how = "omit this one with --without-own"
			}
			return nil, fmt.Errorf("%s: %w; to recover from the other directories, %s", d.Path, err, how)
		}
		if ok {
			p.Sources = append(p.Sources, s)
		}
	}
	if len(p.Sources) == 0 {
		return nil, errors.New("none of the directories holds Raft state: there is nothing to recover from; give the data directory of a controller with --directory")
	}
	p.Furthest = furthest(p.Sources)
	p.Members = surveyMembers(ctx, o, p.Furthest.Configuration, p.Sources)
	if err := o.unlessForced(judge(o.Self.ID, p.Members)); err != nil {
		return nil, err
	}
	if err := o.unlessForced(judgeDamaged(p.Furthest, p.Sources)); err != nil {
		return nil, err
	}
	var err error
	if p.Before, p.Certain, err = load(o.Env, p.Furthest, o.ClusterID); err != nil {
		return nil, fmt.Errorf("%w; omit this directory (the node's own with --without-own), or give another controller's with --directory", err)
	}
	above, err := judgeLineages(p.Before.Image.Lineage().Number, p.Members, p.Sources)
	if err = o.unlessForced(err); err != nil {
		return nil, err
	}
	directory, err := image.ParseUUID(o.Self.ID.DirectoryID)
	if err != nil {
		return nil, err
	}
	if p.Before.Image.IsRemovedController(image.BrokerID(o.Self.ID.NodeID), directory) {
		return nil, &RefusedError{Reason: fmt.Sprintf("controller %s was removed from the quorum with this directory and cannot return with it: format a new directory for the node, "+
			"recover with that one, and give the old one (%s) with --directory", o.Self.ID, p.Furthest.Path)}
	}
	p.number()
	p.After, err = fsm.BeginLineage(p.Before, fsm.LineageStart{
		Controller: image.BrokerID(o.Self.ID.NodeID), Directory: directory, TimeMs: o.Env.Now().UnixMilli(), Index: p.Index,
		LeftBehind: p.leftBehind(), Above: above,
	})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", p.Furthest.Path, err)
	}
	return p, nil
}

// number sets Index to a value after the end of every log, and Term to a value far above every term that was found.
func (p *Plan) number() {
	for _, s := range p.Sources {
		p.Index, p.Term = max(p.Index, s.LastIndex), max(p.Term, s.Term)
		for _, d := range s.Damaged {
			p.Index, p.Term = max(p.Index, d.Index), max(p.Term, d.Term)
		}
	}
	p.Index++
	p.Term += termsSkipped
}

// leftBehind returns all members in the configurations of the directories, except the recovered node. They must not
// return to the quorum with their old directories.
func (p *Plan) leftBehind() []image.RemovedController {
	var out []image.RemovedController
	seen := map[raftnode.ServerID]bool{p.self.ID: true}
	for _, s := range p.Sources {
		for _, m := range s.Configuration.Servers {
			directory, err := image.ParseUUID(m.ID.DirectoryID)
			if err != nil || seen[m.ID] {
				continue
			}
			seen[m.ID] = true
			out = append(out, image.RemovedController{ID: image.BrokerID(m.ID.NodeID), DirectoryID: directory})
		}
	}
	return out
}

// Uncertain returns the number of records at the end of the most complete log that may not have been committed. The
// recovery treats them as committed.
func (p *Plan) Uncertain() int64 { return int64(p.Before.State.Offset - p.Certain.Offset) }

// IsComplete reports whether the recovery keeps every committed record. This requires the data directories of a
// majority of the voters. IsComplete returns false if a directory has a damaged snapshot that may contain records after
// the end of the most complete log.
//
// IsComplete cannot detect that a given directory is an outdated copy. Such a copy may lack committed records.
func (p *Plan) IsComplete() bool {
	given := 0
	for _, m := range p.Members {
		if m.Found == Given {
			given++
		}
	}
	return 2*given > len(p.Members) && judgeDamaged(p.Furthest, p.Sources) == nil
}

// Write writes the new Raft state to a temporary directory and syncs it.
func (p *Plan) Write(e *env.Env, dir string) error {
	return raftnode.WriteRecovered(e, dir, raftnode.Recovered{
		Server: p.self, Index: p.Index, Term: p.Term,
		Write: func(w io.Writer) error {
			b := bufio.NewWriterSize(w, snapshotBufferBytes)
			return errors.Join(snapshot.Write(b, p.After.Header(p.clusterID), p.After.Image), b.Flush())
		},
	})
}

// Fresh reports whether the directory contains the result of an offline recovery and the node has not run since then.
// If so, at is the log position of the snapshot that the recovery has written.
func Fresh(e *env.Env, d Directory, clusterID string) (at fsm.Position, ok bool, err error) {
	o, err := raftnode.OpenOffline(e, d.Raft)
	if err != nil {
		return at, false, err
	}
	defer func() { err = errors.Join(err, o.Close()) }()
	if o.FirstIndex != 0 || len(o.Snapshots) != 1 {
		return at, false, nil
	}
	if at, err = readSnapshot(o, o.Snapshots[0], clusterID); err != nil {
		return at, false, err
	}
	l := at.Image.Lineage()
	return at, l.IsUnconfirmed() && int32(l.Controller) == d.ID.NodeID && l.DirectoryID.String() == d.ID.DirectoryID, nil
}
