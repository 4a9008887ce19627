package migrate

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/datadir"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/kraft"
	"github.com/quorate/quorate/internal/node"
	"github.com/quorate/quorate/quorum/raftnode"
	"github.com/quorate/quorate/quorum/recovery"
)

// Export moves the directory of a stopped node from Quorate to Kafka. If a broker's directory already belongs to Kafka,
// only its copy of the metadata log is moved aside. Export also takes back an import that has ended before its commit
// point. Results and errors are as for [Import].
func Export(e *env.Env, o Options) (*Report, error) {
	return run(e, o, "export", (*move).exportDirectory)
}

func (m *move) exportDirectory() error {
	finish := []step{{"cleared", m.moveOursAside}, m.setVersion(datadir.OfKafka)}
	interrupted := m.version == datadir.Importing || m.version == datadir.Exporting
	ofKafka := m.version == datadir.Shared && datadir.BelongsToKafka(m.env.FS, m.Dir)
	switch {
	case interrupted && m.exists(m.logDir()) && m.writes():
		m.Outcome = Repeated
		return m.perform(finish...)
	case interrupted && m.exists(m.logDir()), ofKafka && m.config.Has(node.Controller):
		m.Outcome = Repeated
		return nil
	case m.version == datadir.Importing:
		return fmt.Errorf("the import of %s was interrupted: run quorate import kafka again first", m.Dir)
	}
	own, err := m.readQuorate()
	if err != nil {
		return err
	}
	q, err := m.newQuorum(own)
	if err != nil {
		return err
	}
	if _, _, err := m.partitionLogs(); err != nil {
		return err
	}
	if ofKafka {
		return m.conclude(own, m.resetBrokerCopy)
	}
	if q.term > math.MaxInt32 {
		return fmt.Errorf("the term %d is above the largest epoch of Kafka", q.term)
	}
	if err := m.checkStaticVoters(q); err != nil {
		return err
	}
	return m.conclude(own, func() error {
		// An older log in metadata.log.dir would look like the result of the commit point.
		return m.perform(append([]step{{"old-log", m.moveLogAside}, m.setVersion(datadir.Exporting),
			m.stage("committed", m.logDir(), func(dir string) error { return m.writeKafkaLog(dir, q) })}, finish...)...)
	})
}

// readQuorate describes the log of a controller. It returns nil for other nodes.
func (m *move) readQuorate() (*saved, error) {
	id, err := m.metadataIdentity()
	if err != nil || !m.readsOwnLog() {
		return nil, err
	}
	if m.config.Invalid != nil {
		m.block("configuration", m.Sources.File, "give the file with which Quorate has run: "+m.config.Invalid.Error())
	}
	d := recovery.Directory{
		Path: m.Dir, Raft: filepath.Join(m.Dir, datadir.RaftDir),
		ID: raftnode.ServerID{NodeID: int32(id.NodeID), DirectoryID: m.Identity.DirectoryID.String()},
	}
	if recovered := filepath.Join(m.Dir, datadir.RecoveredDir); m.exists(recovered) {
		d.Raft = recovered
	}
	m.progress("reading the metadata log", 0, 1)
	source, at, err := recovery.Read(m.env, d, id.ClusterID)
	if err == nil && at.State.Offset == image.NoOffset {
		err = fmt.Errorf("the log in %s has no records", d.Raft)
	}
	if err != nil {
		return nil, fmt.Errorf("%w; nothing was changed; add --without %d on all nodes if a majority of the voters has good logs", err, id.NodeID)
	}
	m.progress("reading the metadata log", 1, 1)
	own := &saved{
		ClusterID: id.ClusterID, Self: member{id.NodeID, m.Identity.DirectoryID}, Directory: id.DirectoryID, Static: len(m.config.Voters) > 0,
		Epoch: int64(source.LastTerm), End: int64(source.LastIndex), Term: int64(source.Term), TimeMs: at.State.TimeMs,
	}
	own.Listener, _ = m.config.Advertised(node.GRPCListener)
	name, _, _ := strings.Cut(m.config.Given["controller.listener.names"], ",")
	own.Listener.Name = strings.ToUpper(cmp.Or(strings.TrimSpace(name), "CONTROLLER"))
	for _, s := range source.Configuration.Servers {
		if directory, _ := image.ParseUUID(s.ID.DirectoryID); s.Voter {
			own.Voters = append(own.Voters, member{image.BrokerID(s.ID.NodeID), directory})
		}
	}
	if m.From == "" {
		own.image, err = toKafka(at.Image, m.Level, m.Report)
	}
	return own, err
}

// checkStaticVoters returns an error if the voters in the configuration contradict the new quorum.
func (m *move) checkStaticVoters(q quorum) error {
	if len(q.voters) == 0 {
		return nil
	}
	listed := m.config.Voters
	for _, v := range q.voters {
		if v.Static != q.best.Static {
			return fmt.Errorf("only one of the controllers %d and %d has controller.quorum.voters: set it on all or on none, and save their files again", v.Self.ID, q.best.Self.ID)
		}
	}
	// Without a majority among the exported logs, empty controllers could elect a leader and start a new cluster.
	exported := slices.DeleteFunc(slices.Clone(listed), func(id image.BrokerID) bool { return !q.hasVoter(id) })
	if q.best.Static && m.config.Has(node.Controller) && (len(exported) < len(q.voters) || 2*len(exported) <= len(listed)) {
		return fmt.Errorf("controller.quorum.voters lists %v, but the quorum has the voters %v: correct it on all nodes", listed, m.Metadata.Voters)
	}
	return nil
}

// writeKafkaLog writes the same snapshot on each controller. A broker gets an empty log, and fetches the snapshot.
func (m *move) writeKafkaLog(dir string, q quorum) error {
	if !m.config.Has(node.Controller) {
		return nil
	}
	var voters []kraft.Voter
	for _, v := range q.voters {
		if !v.Static {
			voters = append(voters, kraft.Voter{ID: int32(v.Self.ID), Directory: v.Directory, Endpoints: []image.Listener{v.Listener}})
		}
	}
	im, h := q.best.image, kraft.Header{Epoch: int32(q.term), TimeMs: q.best.TimeMs}
	file, err := m.env.FS.OpenFile(filepath.Join(dir, kraft.SnapshotName(int64(im.Offset())+1, h.Epoch)), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	w := bufio.NewWriterSize(file, bufferBytes)
	err = kraft.WriteSnapshot(w, h, im.Feature(image.FeatureKafkaMetadataVersion), voters, im.Records())
	return errors.Join(err, w.Flush(), file.Sync(), file.Close(), m.env.FS.SyncDir(dir))
}
