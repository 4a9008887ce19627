package log

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/stopkind"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// Replica identifies the log of a replica by the name of its partition and the id of its topic.
type Replica struct {
	Name    Name
	TopicID image.TopicID
}

// String returns the name and the topic id.
func (r Replica) String() string { return r.Name.String() + " of topic " + r.TopicID.String() }

// Manager manages all partition logs of one log directory. All methods may be called from any goroutine after Start.
type Manager struct {
	env     *env.Env
	logger  *slog.Logger
	config  Config
	handles *handles
	// wake receives a value when there is new work for Run.
	wake chan struct{}
	// writing is a mutex for writing the checkpoint files. A write holds it from reading the offsets of the logs until
	// the new file is in place. Otherwise, a slow write could restore the offset of a log that was removed in the
	// meantime. A goroutine that needs both mutexes locks writing before mu.
	writing sync.Mutex
	// stops records how the processes that use the directory end.
	stops *stopkind.Record
	// distrusted is set after the first disk failure that may have dropped unsynced data.
	distrusted atomic.Bool
	// scanned is set by the first call of Scan.
	scanned atomic.Bool

	mu sync.Mutex // protects the following fields; a log's locks are never taken while it is held
	// started is set by Start, and loaded by FinishLoading.
	started, loaded bool
	// idsRead contains the topic id of each directory until the logs are loaded.
	idsRead map[string]image.TopicID
	// loadFailed is set if a log could not be loaded. The shutdown must then not be marked as clean, because the next
	// start would trust this log without checking it.
	loadFailed bool
	closed     bool
	// clean is set if the previous process shut down cleanly.
	clean bool
	// held is set while HoldRemovals forbids the removal of data.
	held bool
	stop Stop
	logs map[Name]*opening
	// renamed contains the directories of deleted and stray logs that are not removed yet, by directory name.
	renamed map[string]*renamedDir
	// inherited contains the offsets that Start has read from the checkpoint files. They are valid for logs that are
	// not open yet.
	inherited [checkpointKinds]map[Name]int64
	// stale contains, for each checkpoint file, the names of removed logs that may still be in the file.
	stale [checkpointKinds]map[Name]bool
	// written contains the hash of the last written content of each checkpoint file.
	written [checkpointKinds]uint64
	flushes map[*Log]bool
	files   []laterRemoval

	cleaner  cleaner
	scrubber scrubber
	sums     directorySums
	syncs    syncQueue
	ends     writtenEnds
}

// opening is an entry of Manager.logs. One goroutine opens the log or renames its directory, and then closes the
// channel done. Until then, no other goroutine may use the log.
type opening struct {
	done chan struct{} // closed when log or err is set
	log  *Log
	err  error
}

// NewManager returns a manager, which does nothing until Start is called. If e is nil, it uses the operating system.
func NewManager(e *env.Env, logger *slog.Logger, config Config) (*Manager, error) {
	e = env.OrOS(e)
	if err := config.Validate(); err != nil {
		return nil, err
	}
	m := &Manager{
		env:     e,
		logger:  logger,
		config:  config,
		stops:   stopkind.New(e, config.Dir, stopFailure),
		handles: newHandles(e.FS, max(1, config.OpenFilesMax-1)), // one file is writtenEndsFile
		wake:    make(chan struct{}, 1),
		logs:    make(map[Name]*opening),
		renamed: make(map[string]*renamedDir),
		flushes: make(map[*Log]bool),
	}
	for k := range checkpointKinds {
		m.inherited[k] = make(map[Name]int64)
		m.stale[k] = make(map[Name]bool)
	}
	return m, nil
}

// Get returns the log with this name, and reports whether it is open. If the log is being opened, Get waits.
func (m *Manager) Get(name Name) (*Log, bool) {
	m.mu.Lock()
	o := m.logs[name]
	m.mu.Unlock()
	if o == nil {
		return nil, false
	}
	<-o.done
	return o.log, o.err == nil
}

// Logs returns the open logs, ordered by name.
func (m *Manager) Logs() []*Log {
	m.mu.Lock()
	list := make([]*opening, 0, len(m.logs))
	for _, o := range m.logs {
		list = append(list, o)
	}
	m.mu.Unlock()
	logs := make([]*Log, 0, len(list))
	for _, o := range list {
		select {
		case <-o.done:
			if o.err == nil {
				logs = append(logs, o.log)
			}
		default:
		}
	}
	sortLogs(logs)
	return logs
}

// Open returns the log of a replica, and creates it if it does not exist. If the directory contains another topic's
// data, the error is INCONSISTENT_TOPIC_ID and nothing is changed.
func (m *Manager) Open(r Replica, config LogConfig) (*Log, error) {
	l, _, err := m.open(r, config)
	return l, err
}

func (m *Manager) open(r Replica, config LogConfig) (*Log, Recovered, error) {
	if err := config.Validate(); err != nil {
		return nil, Recovered{}, err
	}
	m.mu.Lock()
	if !m.started || m.closed {
		m.mu.Unlock()
		return nil, Recovered{}, ErrNotStarted
	}
	if o := m.logs[r.Name]; o != nil {
		m.mu.Unlock()
		<-o.done
		if o.err == nil && o.log.topicID != r.TopicID {
			return nil, Recovered{}, inconsistent(r, o.log.topicID)
		}
		return o.log, Recovered{}, o.err
	}
	o := &opening{done: make(chan struct{})}
	m.logs[r.Name] = o
	m.mu.Unlock()
	var recovered Recovered
	o.log, recovered, o.err = m.openDir(r, config)
	if o.err != nil {
		m.mu.Lock()
		delete(m.logs, r.Name)
		m.loadFailed = m.loadFailed || !isRefusal(o.err)
		m.mu.Unlock()
	}
	close(o.done)
	if o.err == nil {
		o.log.announce()
		if o.log.active().base > o.log.RecoveryPoint() { // the load has rolled a segment, or a crash has prevented its flush
			m.flushSoon(o.log)
		}
	}
	return o.log, recovered, o.err
}

func inconsistent(r Replica, onDisk image.TopicID) error {
	return refuse(ErrInconsistentTopicID, "%s was requested, but its directory has data of topic %s; the directory is unchanged", r, onDisk)
}

// openDir opens or creates the directory of a replica. Before the call, the caller must reserve the name in m.logs.
func (m *Manager) openDir(r Replica, config LogConfig) (*Log, Recovered, error) {
	dir := m.path(r.Name.String())
	existed, err := env.Exists(m.env.FS, dir)
	if err != nil {
		return nil, Recovered{}, storage("stat", dir, err)
	}
	made := !existed
	if existed {
		existed, err = m.identify(r, dir)
	} else {
		err = m.makeDir(r, dir)
	}
	if err != nil {
		return nil, Recovered{}, err
	}
	l := &Log{env: m.env, handles: m.handles, ends: &m.ends, host: m, name: r.Name, topicID: r.TopicID, dir: dir}
	l.config.Store(&config)
	l.offsets.grown = m.env.Now()
	l.setSegments(nil)
	l.epochs.env, l.epochs.dir = m.env, dir
	l.producers = newProducers(0)
	l.sums.generation = m.sums.generation()
	if made {
		l.setSegments([]*segment{newSegment(dir, 0, m.env.Now())})
		return l, Recovered{Clean: true}, nil
	}
	clean, checkpoint := true, notCheckpointed
	if existed {
		clean, checkpoint = m.inherit(r.Name)
		checkpoint.written = m.ends.epochsOf(l)
	}
	recovered, err := l.load(clean, checkpoint)
	if err != nil {
		return nil, recovered, err
	}
	recovered.Dropped = m.ends.loaded(l) || recovered.Dropped
	return l, recovered, nil
}

// identify checks that a directory belongs to the topic of a replica. existed reports whether the directory already
// contained the id of this topic before the call.
//
// If the directory has neither records nor a topic id, an earlier process stopped before it had written the id.
// identify then writes the id, and existed is false.
func (m *Manager) identify(r Replica, dir string) (existed bool, err error) {
	id, err := m.topicIDOf(dir)
	if err != nil {
		return false, err
	}
	if !id.IsZero() && id != r.TopicID {
		return false, inconsistent(r, id)
	}
	if !id.IsZero() {
		return true, nil
	}
	held, err := holdsRecords(m.env.FS, dir)
	if err != nil {
		return false, err
	}
	if held {
		return false, refuse(ErrInconsistentTopicID, "%s was requested, but %s has records of an unknown topic; the directory is unchanged", r, dir)
	}
	if err := m.forgetLines(r.Name); err != nil {
		return false, err
	}
	return false, writePartitionMetadata(m.env.FS, dir, r.TopicID)
}

// makeDir creates the directory of a new log. If there was an earlier log with the same name, it first removes that
// log's lines from the checkpoint files.
func (m *Manager) makeDir(r Replica, dir string) error {
	if err := m.forgetLines(r.Name); err != nil {
		return err
	}
	m.env.At("log.create.begin")
	if err := m.env.FS.MkdirAll(dir, 0o700); err != nil {
		return storage("make", dir, err)
	}
	m.env.At("log.create.directory-made")
	if err := writePartitionMetadata(m.env.FS, dir, r.TopicID); err != nil {
		return err
	}
	m.env.At("log.create.identified")
	return nil
}

// inherit returns the offsets that Start has read from the checkpoint files for a log. clean reports whether the
// previous process shut down cleanly.
func (m *Manager) inherit(name Name) (clean bool, c checkpointed) {
	m.mu.Lock()
	defer m.mu.Unlock()
	take := func(k checkpointKind) int64 {
		offset, ok := m.inherited[k][name]
		if !ok {
			return -1
		}
		return offset
	}
	// The offsets are not deleted from m.inherited, because m.write needs them until the log is in m.logs.
	return m.clean, checkpointed{
		recovery: take(recoveryPoints), start: take(logStarts), high: take(highWatermarks), compacted: take(compactedOffsets),
		foreign: m.sums.began.Load().foreign, killed: m.stop.Kind == metadatapb.StopKind_STOP_KIND_PROCESS_CRASH,
	}
}

func (m *Manager) path(base string) string { return filepath.Join(m.config.Dir, base) }

// LoadReport is the result of loading one log with [Manager.Load].
type LoadReport struct {
	Replica   Replica
	Recovered Recovered
	Took      time.Duration
	Err       error
}

// Load opens logs that exist on disk, LoadsMax at a time. It returns one report for each replica, in the same order. A
// log with an error in its report is not open. When ctx ends, the remaining logs are not loaded, and their reports
// contain the error of ctx.
func (m *Manager) Load(ctx context.Context, replicas []Replica, config func(Replica) LogConfig) []LoadReport {
	reports := make([]LoadReport, len(replicas))
	m.each(len(replicas), func(i int) {
		reports[i].Replica = replicas[i]
		if err := ctx.Err(); err != nil {
			reports[i].Err = fmt.Errorf("log: loading stopped: %w", err)
			return
		}
		began := m.env.Now()
		_, recovered, err := m.open(replicas[i], config(replicas[i]))
		reports[i].Recovered, reports[i].Err, reports[i].Took = recovered, err, m.env.Now().Sub(began)
		if recovered.IndexRebuilt && err == nil {
			m.logger.Warn("index files rebuilt: one was missing or damaged", "log", replicas[i].Name.String(), "scannedBytes", recovered.ScannedBytes)
		}
		if recovered.CutBytes > 0 {
			m.logger.Warn("log truncated in recovery", "log", replicas[i].Name.String(), "cutBytes", recovered.CutBytes,
				"segmentsRemoved", recovered.SegmentsRemoved, "logEndOffset", recovered.LogEndOffset, "lostBelowHighWatermark", recovered.Lost)
		}
	})
	return reports
}

// each calls f(0) to f(n-1), at most LoadsMax at the same time, and waits until all calls have returned.
func (m *Manager) each(n int, f func(i int)) {
	next := make(chan int)
	var workers sync.WaitGroup
	for range min(n, m.config.LoadsMax) {
		workers.Go(func() {
			for i := range next {
				f(i)
			}
		})
	}
	for i := range n {
		next <- i
	}
	close(next)
	workers.Wait()
}

// FinishLoading records that all logs were loaded. After a crash, some logs are unchecked until then. So if the
// previous shutdown was not clean and FinishLoading was not called, [Manager.Shutdown] does not mark the shutdown as
// clean.
func (m *Manager) FinishLoading() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.loaded, m.idsRead = true, nil
}
