package migrate

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/quorate/quorate/internal/datadir"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/node"
)

const (
	metadataTopic = "__cluster_metadata"
	// metadataLog is the directory of Kafka's metadata log.
	metadataLog = metadataTopic + "-0"
	lockFile    = ".lock"
	// stagingDir contains the new metadata until it is complete.
	stagingDir = "metadata.moving"
)

// Progress is called with the name of the current step, and with how much of it is done.
type Progress func(step string, done, total int64)

// Options are the parameters of [Import] and [Export].
type Options struct {
	// Sources is the node's configuration. It may be Kafka's server.properties.
	Sources node.Sources
	DryRun  bool
	// Discard contains the names of the items that the operator accepts to lose.
	Discard []string
	// Save is a directory. If it is set, a controller writes its translated metadata there, and nothing else changes.
	Save string
	// From is a directory with the files that all controllers have saved. A single controller and a broker need none.
	From string
	// Without contains the ids of voters whose logs are lost. They are not voters of the new quorum.
	Without []int32
	// KafkaBrokers is set for an import after which the brokers are Kafka's.
	KafkaBrokers bool
	// Level is Kafka's metadata.version for an export. 0 means the level that the cluster has.
	Level int32
	// Progress may be nil.
	Progress Progress
}

// move is one call of Import or Export.
type move struct {
	Options
	*Report
	env *env.Env
	// verb is import or export.
	verb   string
	config *node.KafkaConfig
	// metadataDir is Kafka's metadata.log.dir. Usually it is the data directory.
	metadataDir string
	// version is the version in meta.properties, which shows the system that the directory belongs to.
	version string
}

// run calls f with the locks of the node's directories.
func run(e *env.Env, o Options, verb string, f func(*move) error) (r *Report, err error) {
	m := &move{Options: o, Report: &Report{Outcome: Checked}, env: e, verb: verb}
	if m.config, err = node.LoadKafka(e.FS, o.Sources); err != nil {
		return nil, err
	}
	m.Dir = filepath.Clean(m.config.DataDir)
	m.metadataDir = filepath.Clean(cmp.Or(m.config.Given["metadata.log.dir"], m.Dir))
	if _, err := datadir.ReadIdentity(e.FS, m.Dir); errors.Is(err, datadir.ErrNotFormatted) {
		return nil, node.DirectoryErrorf("%s does not exist; set the node's data directory in log.dirs", filepath.Join(m.Dir, datadir.MetaFile))
	}
	for _, dir := range slices.Compact([]string{m.Dir, m.metadataDir}) {
		lock, err := m.lock(dir)
		if err != nil {
			return nil, node.DirectoryErrorf("%w", err)
		}
		defer lock.Close()
	}
	if m.Identity, m.version, err = datadir.ReadVersion(e.FS, m.Dir); err == nil && m.Identity.NodeID != m.config.NodeID {
		err = fmt.Errorf("data directory %s belongs to node %d, but node.id is %d; correct node.id or log.dirs", m.Dir, m.Identity.NodeID, m.config.NodeID)
	}
	if err == nil {
		err = f(m)
	}
	if stopped := (*StoppedError)(nil); err != nil && !errors.As(err, &stopped) {
		return nil, node.DirectoryErrorf("%w", err)
	}
	return m.Report, err
}

type closer func() error

func (c closer) Close() error { return c() }

// lock locks a directory against both systems. It leaves no new file in a directory that is not moved.
func (m *move) lock(dir string) (io.Closer, error) {
	path := filepath.Join(dir, lockFile)
	existed := m.exists(path)
	if !existed && (!m.writes() || !m.exists(dir)) {
		return io.NopCloser(nil), nil
	}
	held, err := m.env.FS.Lock(path)
	if errors.Is(err, env.ErrLocked) {
		return nil, fmt.Errorf("%s is locked, so Kafka or Quorate still runs on this directory: stop it first", path)
	}
	if err != nil || existed {
		return held, err
	}
	return closer(func() error {
		if m.Outcome == Moved {
			return held.Close()
		}
		return errors.Join(m.env.FS.Remove(path), held.Close())
	}), nil
}

// writes reports whether the call may change the data directory.
func (m *move) writes() bool { return !m.DryRun && m.Save == "" }

// exists returns true if a path cannot be checked, so that its use returns the error.
func (m *move) exists(path string) bool {
	ok, err := env.Exists(m.env.FS, path)
	return ok || err != nil
}

func (m *move) progress(step string, done, total int64) {
	if m.Progress != nil {
		m.Progress(step, done, total)
	}
}

func (m *move) logDir() string { return filepath.Join(m.metadataDir, metadataLog) }

// readsOwnLog reports whether the node is a controller whose log takes part.
func (m *move) readsOwnLog() bool {
	return m.config.Has(node.Controller) && !slices.Contains(m.Without, int32(m.Identity.NodeID))
}

// newQuorum returns the start of the new quorum, and describes it in the report. own is the node's own log, or nil. The
// result has no voters if the call only checks or saves the own log. It is empty for a broker without files.
func (m *move) newQuorum(own *saved) (q quorum, err error) {
	logs := []*saved{own}
	if m.From != "" {
		if logs, err = readAllSaved(m.env.FS, m.From, m.verb, m.Identity.ClusterID); err != nil {
			return q, err
		}
	} else if own == nil {
		if logs = nil; !m.config.Has(node.Controller) {
			return q, nil
		}
	}
	for _, s := range logs {
		if own != nil && s.Self.ID == own.Self.ID && (s.compare(own) != 0 || s.Self != own.Self || s.Listener != own.Listener) {
			return q, fmt.Errorf("%s is outdated, because the controller has run or its listeners have changed: save the files of all controllers again", s.path)
		}
	}
	if q, err = choose(logs, m.Without, m.verb); err != nil {
		if m.From != "" || own == nil || m.writes() {
			return q, err
		}
		q = quorum{best: own}
		m.note("this is the log of one of %d voters: the %s takes the most advanced one among the files of --save", len(own.Voters), m.verb)
	}
	if q.best.image == nil {
		if q.best, err = readSaved(m.env.FS, q.best.path, true); err != nil {
			return q, err
		}
	}
	m.Metadata = &Metadata{Controller: q.best.Self.ID, Epoch: q.best.Epoch, Image: q.best.image}
	for _, v := range q.voters {
		m.Metadata.Voters = append(m.Metadata.Voters, int32(v.Self.ID))
	}
	if m.config.Has(node.Controller) && len(q.voters) > 0 && !q.hasVoter(m.Identity.NodeID) {
		m.note("this controller is no voter of the new quorum: add it when the quorum runs")
	}
	return q, nil
}

// conclude ends the checks. If they have passed, it saves the own log or calls commit, as the options demand.
func (m *move) conclude(own *saved, commit func() error) error {
	if err := m.decide(m.Discard); err != nil || m.DryRun || m.Save != "" && own == nil {
		return err
	}
	if m.Save != "" {
		m.Outcome, m.File = Saved, filepath.Join(m.Save, savedName(own.Self.ID, m.verb))
		return own.write(m.env.FS, m.File)
	}
	m.Outcome = Moved
	if err := commit(); err != nil {
		return fmt.Errorf("the %s of %s is not complete; run it again after the cause is removed: %w", m.verb, m.Dir, err)
	}
	return nil
}

// step is one change of a directory. Tests can crash the process after it, at the point with its name.
type step struct {
	name string
	do   func() error
}

func (m *move) perform(steps ...step) error {
	for i, s := range steps {
		m.progress("changing the directory", int64(i), int64(len(steps)))
		if err := s.do(); err != nil {
			return err
		}
		m.env.At(m.verb + "." + s.name)
	}
	m.progress("changing the directory", int64(len(steps)), int64(len(steps)))
	return nil
}

// metadataIdentity returns the identity of metadataDir. An export creates that directory if it does not exist.
func (m *move) metadataIdentity() (datadir.Identity, error) {
	id, err := datadir.ReadIdentity(m.env.FS, m.metadataDir)
	if errors.Is(err, datadir.ErrNotFormatted) && m.verb == "export" {
		return datadir.Identity{ClusterID: m.Identity.ClusterID, NodeID: m.Identity.NodeID, DirectoryID: datadir.VoterDirectory(m.Identity.DirectoryID.String(), 0)}, nil
	}
	if err == nil && (id.ClusterID != m.Identity.ClusterID || id.NodeID != m.Identity.NodeID) {
		err = fmt.Errorf("%s belongs to node %d of cluster %s; correct metadata.log.dir", m.metadataDir, id.NodeID, id.ClusterID)
	}
	return id, err
}

// setVersion returns the step that changes meta.properties. The version in the data directory is written last.
func (m *move) setVersion(version string) step {
	return step{"version-" + version, func() error {
		if m.metadataDir != m.Dir {
			id, err := m.metadataIdentity()
			if err = cmp.Or(err, env.MakeDir(m.env.FS, m.metadataDir, 0o700)); err != nil {
				return err
			}
			if err := datadir.WriteVersion(m.env.FS, m.metadataDir, id, version); err != nil {
				return err
			}
		}
		m.Identity.RaftBegun = version == datadir.Imported && m.exists(filepath.Join(m.Dir, datadir.RaftDir))
		return datadir.WriteVersion(m.env.FS, m.Dir, m.Identity, version)
	}}
}

// moveAside renames a directory with old metadata, if it exists. The brokers of both systems ignore all partitions of the
// metadata topic, while Kafka's do not start with a directory that has another form of name.
func (m *move) moveAside(path string) error {
	for i := 1; m.exists(path); i++ {
		aside := filepath.Join(filepath.Dir(path), fmt.Sprintf("%s-%d", metadataTopic, i))
		taken, err := env.Exists(m.env.FS, aside)
		if err != nil {
			return err
		}
		if !taken {
			m.Aside = append(m.Aside, Renamed{path, aside})
			return m.rename(path, aside)
		}
	}
	return nil
}

func (m *move) moveLogAside() error { return m.moveAside(m.logDir()) }

func (m *move) rename(from, to string) error {
	if err := m.env.FS.Rename(from, to); err != nil {
		return err
	}
	return m.env.FS.SyncDir(filepath.Dir(to))
}

// resetBrokerCopy moves the metadata log of Kafka's broker aside, so that the broker fetches the log of the new quorum.
// The empty directory shows that the data directory still belongs to Kafka.
func (m *move) resetBrokerCopy() error {
	if entries, err := m.env.FS.ReadDir(m.logDir()); err == nil && len(entries) == 0 {
		m.Outcome = Repeated
		return nil
	}
	return m.perform(m.setVersion(datadir.OfKafka), step{"committed", m.moveLogAside},
		step{"emptied", func() error { return env.MakeDir(m.env.FS, m.logDir(), 0o700) }})
}

var (
	ourDirectories = regexp.MustCompile(`^(raft(\.recovering|\.recovered)?|history|lineage\.copying|lineage-[\d.]+\.copy|metadata\.moving)$`)
	ourFiles       = regexp.MustCompile(`^(\.quorate_.*|pid|(metadata-offset|metadata-quorum|unconfirmed-logs|used-logs)-checkpoint)$`)
)

// isOurs reports whether only Quorate uses an entry of the data directory.
func isOurs(entry fs.DirEntry) bool {
	if entry.IsDir() {
		return ourDirectories.MatchString(entry.Name())
	}
	return ourFiles.MatchString(entry.Name())
}

// moveOursAside renames the directories that only Quorate uses, because Kafka does not start with them. It removes the
// files that only Quorate uses, because they would be wrong after Kafka has run.
func (m *move) moveOursAside() error {
	entries, err := m.env.FS.ReadDir(m.Dir)
	for _, entry := range entries {
		switch path := filepath.Join(m.Dir, entry.Name()); {
		case err != nil || !isOurs(entry):
		case entry.IsDir() && entry.Name() != stagingDir:
			err = m.moveAside(path)
		default:
			err = m.env.FS.RemoveAll(path)
		}
	}
	return cmp.Or(err, m.env.FS.SyncDir(m.Dir))
}

// stage returns the step that creates a directory. write fills it under a temporary name.
func (m *move) stage(name, path string, write func(dir string) error) step {
	return step{name, func() error {
		staging := filepath.Join(filepath.Dir(path), stagingDir)
		if err := cmp.Or(m.env.FS.RemoveAll(staging), m.env.FS.MkdirAll(staging, 0o700)); err != nil {
			return err
		}
		if err := write(staging); err != nil {
			return err
		}
		m.env.At(m.verb + ".staged")
		return m.rename(staging, path)
	}}
}
