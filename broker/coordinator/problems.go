package coordinator

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/quorate/quorate/broker/coordinator/machine"
	"github.com/quorate/quorate/fsm/image"
)

const (
	// slowLoad is the time after which a partition that still cannot be read has a problem.
	slowLoad = 5 * time.Second
	// problemAgeMax is how long a refused write is reported if it is not repeated and its cause is not known to be gone.
	problemAgeMax = 5 * time.Minute
	// problemsMax limits the problems of one partition.
	problemsMax = 8
	// idBytesMax limits the bytes of a group id or a transactional id in the text of a problem.
	idBytesMax = 256
)

// Problem is a reason why a partition of the internal topic does not serve some or all requests.
type Problem struct {
	Partition int32
	// Reason is a sentence for the operator.
	Reason string
}

// cause identifies a problem of a partition.
type cause struct {
	kind causeKind
	id   string // of the group or the transactional id, for tooLarge
}

type causeKind uint8

const (
	loadFailed    causeKind = iota // ends with a complete load
	notReplicated                  // ends when the high watermark moves
	appendFailed                   // ends with a successful append, or a change of the partition
	noMemory                       // ends when the state becomes smaller
	tooLarge                       // ends with a larger max.message.bytes
)

// problem is the last occurrence of a cause.
type problem struct {
	reason string
	at     time.Time
}

// isOver reports whether the problem is too old to be reported. Without further requests, the coordinator cannot find
// out whether a refused write would succeed now.
func (pr problem) isOver(c cause, now time.Time) bool {
	return c.kind >= appendFailed && now.Sub(pr.at) >= problemAgeMax
}

// Problems returns the problems of the partitions that this broker leads, ordered by partition.
func (c *Coordinator[M]) Problems() (out []Problem) {
	now := c.cfg.Now()
	for _, index := range c.Led() {
		if p := c.find(index); p != nil {
			out = append(out, p.listProblems(now)...)
		}
	}
	return out
}

func (p *partition[M]) listProblems(now time.Time) (out []Problem) {
	p.mu.Lock()
	defer p.mu.Unlock()
	order := func(a, b cause) int { return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.id, b.id)) }
	for _, c := range slices.SortedFunc(maps.Keys(p.problems), order) {
		if pr := p.problems[c]; !pr.isOver(c, now) {
			out = append(out, Problem{p.id.Partition, pr.reason})
		}
	}
	if waited := now.Sub(p.loadBegan); len(out) == 0 && p.view.Load() == nil && waited >= slowLoad {
		what := "the state is still being loaded"
		if p.refusal == nil {
			what = "the loaded records are still not replicated"
		}
		out = append(out, Problem{p.id.Partition, fmt.Sprintf("%s after %v", what, waited.Truncate(time.Second))})
	}
	return out
}

// report records an occurrence of a problem. It returns false if the problem is already known with this reason.
func (p *partition[M]) report(c cause, format string, args ...any) (changed bool) {
	now, reason := p.c.cfg.Now(), fmt.Sprintf(format, args...)
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.problems, func(c cause, pr problem) bool { return pr.isOver(c, now) })
	old, known := p.problems[c]
	if known || c.kind != tooLarge || len(p.problems) < problemsMax {
		p.problems[c] = problem{reason, now}
	}
	return old.reason != reason
}

// solved removes the problems of a kind.
func (p *partition[M]) solved(kind causeKind) {
	if len(p.problems) == 0 { // only this goroutine changes the map
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.problems, func(c cause, _ problem) bool { return c.kind == kind })
}

// solvedBy removes the problems whose cause a newer metadata image may have removed.
func (p *partition[M]) solvedBy(old, next *image.Image) {
	if limit := p.journal.BatchBytesMax(); limit > p.refusedAtLimit {
		p.solved(tooLarge)
	}
	if old == nil {
		return
	}
	before, _ := old.Partition(p.id)
	after, _ := next.Partition(p.id)
	minimum := func(im *image.Image) int { return im.MinInsyncReplicas(p.c.cfg.Topic, len(after.Replicas)) }
	if before.PartitionEpoch != after.PartitionEpoch || minimum(old) != minimum(next) {
		p.solved(appendFailed)
	}
}

// reportTooLarge records that the records of a group or a transactional id do not fit into a batch.
func (p *partition[M]) reportTooLarge(t machine.TooLarge) {
	id := t.ID[:min(len(t.ID), idBytesMax)]
	p.refusedAtLimit = p.journal.BatchBytesMax()
	p.report(cause{tooLarge, id}, "requests of %q are refused, because its records need %d bytes: increase max.message.bytes of %s, which is %d",
		id, t.Bytes, p.c.cfg.Topic, p.refusedAtLimit)
	p.c.warnings.Warn("size "+fmt.Sprint(p.id.Partition), "records of the coordinator are too large; increase max.message.bytes of the topic",
		"topic", p.c.cfg.Topic, "partition", p.id.Partition, "id", id, "bytes", t.Bytes, "limit", p.refusedAtLimit)
}

// reportAppend records the result of an append. A stale producer or coordinator is not a problem of the partition.
func (p *partition[M]) reportAppend(err error) {
	if err == nil {
		p.solved(appendFailed)
		return
	}
	switch refusal := appendError(err); {
	case errors.Is(err, kerr.NotLeaderForPartition), errors.Is(err, kerr.FencedLeaderEpoch): // the next image ends the partition
	case refusal == kerr.CoordinatorNotAvailable, refusal == kerr.NotCoordinator, refusal == kerr.UnknownServerError, refusal == kerr.CorruptMessage:
		p.report(cause{kind: appendFailed}, "records cannot be written: %v", err)
	}
}

// ownerOf returns the group id or the transactional id in the key of a record. In all of Kafka's keys, it is the string
// that follows the record type.
func ownerOf(key []byte) string {
	const start = 4
	if len(key) < start {
		return ""
	}
	return string(key[start:min(len(key), start+int(binary.BigEndian.Uint16(key[2:])))])
}
