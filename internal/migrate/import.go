package migrate

import (
	"bufio"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/datadir"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/node"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
	"github.com/quorate/quorate/quorum/raftnode"
)

// secretBytes is the size of the secret of a cluster.
const secretBytes = 32

// Import moves the directory of a stopped node from Kafka to Quorate. With [Options.KafkaBrokers], the directory of a
// broker stays Kafka's, and only its copy of the metadata log is moved aside.
//
// The report is nil if the error is not nil and no [*StoppedError]. Such an error is a [*node.ConfigError] or a
// [*node.DirectoryError].
func Import(e *env.Env, o Options) (*Report, error) {
	return run(e, o, "import", (*move).importDirectory)
}

func (m *move) importDirectory() error {
	switch {
	case m.version == datadir.Exporting:
		return fmt.Errorf("the export of %s was interrupted: run quorate export kafka again first", m.Dir)
	case m.version != datadir.Shared && m.KafkaBrokers && !m.config.Has(node.Controller):
		return fmt.Errorf("%s no longer belongs to Kafka: run quorate export kafka to give it to Kafka's broker", m.Dir)
	case m.version == datadir.Importing && !m.exists(m.logDir()) && m.writes():
		m.Outcome = Repeated
		return m.perform(m.setVersion(datadir.Imported))
	case m.version != datadir.Shared && !m.exists(m.logDir()):
		m.Outcome = Repeated
		return nil
	case m.version == datadir.Shared && !datadir.BelongsToKafka(m.env.FS, m.Dir) && !m.exists(m.logDir()):
		return fmt.Errorf("%s does not exist, so %s is not a directory of Kafka; correct log.dirs", m.logDir(), m.Dir)
	}
	m.StaysKafka = m.KafkaBrokers && !m.config.Has(node.Controller)
	m.checkConfig()
	log, own, err := m.readKafka()
	if err != nil {
		return err
	}
	q, err := m.newQuorum(own)
	if err != nil {
		return err
	}
	live, stray, err := m.partitionLogs()
	if err != nil {
		return err
	}
	var im *image.Image // the metadata with which the cluster continues, if it is known
	if len(q.voters) > 0 {
		im = q.best.image
	}
	if err := m.checkKafkaLogs(live, im); err != nil {
		return err
	}
	if m.config.Has(node.Broker) {
		m.checkBroker(log, q)
	}
	if m.StaysKafka {
		return m.conclude(own, m.resetBrokerCopy)
	}
	if len(stray) > 0 {
		m.note("%d logs that Kafka has renamed to *-stray will be removed after 7 days", len(stray))
	}
	return m.conclude(own, func() error { return m.commitImport(q, stray) })
}

// checkConfig adds the keys of the node's file that Quorate cannot honour.
func (m *move) checkConfig() {
	const tiered = "remote.log.storage.system.enable"
	c, file := m.config, m.Sources.File
	if m.KafkaBrokers && c.Has(node.Broker) && !m.StaysKafka {
		m.block("process.roles", file, "a broker of Kafka cannot have the id of a controller: give the roles to different nodes in Kafka, or import without --brokers kafka")
	}
	for _, key := range slices.Sorted(maps.Keys(c.Refused)) {
		if !m.StaysKafka || key == tiered {
			m.drop(key, file, c.Refused[key].Error()+"; remove the key before the node starts")
		}
	}
	if m.StaysKafka {
		return
	}
	if c.Invalid != nil {
		m.block("configuration", file, "Quorate cannot start with it: "+c.Invalid.Error())
	}
	m.Notes = append(m.Notes, c.Warnings...)
}

// readKafka reads the node's metadata log. own describes it if the node is a controller, and has the translated
// metadata unless the files of From replace it. A broker's copy serves only for checks, so it may be damaged or missing.
func (m *move) readKafka() (log *kafkaLog, own *saved, err error) {
	id, err := m.metadataIdentity()
	if err != nil {
		return nil, nil, err
	}
	log, err = readKafkaLog(m.env.FS, m.logDir(), m.progress)
	if !m.readsOwnLog() {
		if err != nil {
			log = nil
		}
		return log, nil, nil
	}
	if err == nil {
		own, err = m.describeKafka(log, id)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("%w; nothing was changed; let Kafka repair the log, or add --without %d on all nodes if a majority of the voters has good logs", err, id.NodeID)
	}
	return log, own, nil
}

func (m *move) describeKafka(log *kafkaLog, id datadir.Identity) (own *saved, err error) {
	own = &saved{
		ClusterID: id.ClusterID, Self: member{id.NodeID, id.DirectoryID}, Directory: m.Identity.DirectoryID,
		Epoch: log.epoch, End: log.end, Term: log.knownEpoch, TimeMs: min(log.timeMs, m.env.Now().UnixMilli()),
	}
	own.Listener, _ = m.config.Advertised(node.RaftListener)
	for _, v := range log.voters {
		own.Voters = append(own.Voters, member{image.BrokerID(v.ID), v.Directory})
	}
	if len(log.voters) == 0 {
		for _, v := range log.staticVoters {
			own.Voters = append(own.Voters, member{ID: image.BrokerID(v.ID)})
		}
	}
	if len(own.Voters) == 0 {
		for _, id := range m.config.Voters {
			own.Voters = append(own.Voters, member{ID: id})
		}
	}
	if len(own.Voters) == 0 {
		return nil, fmt.Errorf("neither %s nor controller.quorum.voters contains the voters", m.logDir())
	}
	if m.From != "" {
		return own, nil
	}
	t := translation{
		builder: builder{delta: image.Load(), offset: image.MetadataOffset(log.end - 1)}, from: log.kafkaState, report: m.Report,
		kafkaBrokers: m.KafkaBrokers, minISR: m.config.Values().Text(image.MinInsyncReplicasConfig), secret: make([]byte, secretBytes),
	}
	_, _ = rand.Read(t.secret) // never fails
	if own.image, err = t.image(); err != nil {
		return nil, fmt.Errorf("%s: %w", m.logDir(), err)
	}
	return own, nil
}

// checkBroker compares the broker's file and its copy of the metadata log with the new quorum. log may be nil.
func (m *move) checkBroker(log *kafkaLog, q quorum) {
	const key = image.MinInsyncReplicasConfig
	if log != nil && len(q.voters) > 0 && q.best.compare(&saved{Epoch: log.epoch, End: log.end}) < 0 {
		m.drop("newer.metadata", m.logDir(), fmt.Sprintf("this copy of the metadata log ends at epoch %d, offset %d, but the log that is taken at epoch %d, offset %d: "+
			"the files are outdated, or the logs of the controllers are incomplete", log.epoch, log.end, q.best.Epoch, q.best.End))
	}
	if log != nil && log.configs[resource{kind: metadatapb.ResourceType_RESOURCE_TYPE_BROKER}][key] != "" {
		return // the value in the file has had no effect in Kafka either
	}
	taken := "1"
	if q.best != nil {
		taken, _ = q.best.image.Config(metadatapb.ResourceType_RESOURCE_TYPE_BROKER, "", key)
	}
	if value := strings.TrimSpace(m.config.Given[key]); value != "" && value != taken && (q.best != nil || log != nil) {
		m.drop(key, m.Sources.File, fmt.Sprintf("one value applies to all brokers, and it comes from the controllers: add --set %s=%s to their --save, and give --from here", key, value))
	}
}

// commitImport changes the directory. Neither system starts between the first and the last step.
func (m *move) commitImport(q quorum, stray []string) error {
	steps := []step{m.setVersion(datadir.Importing), {"cleared", m.moveOursAside}, {"checkpoints", m.removeEmptyCheckpoints},
		{"strays", func() error { return m.dateStrays(stray) }}}
	if m.config.Has(node.Controller) && q.hasVoter(m.Identity.NodeID) {
		steps = append(steps, m.stage("raft", filepath.Join(m.Dir, datadir.RaftDir), func(dir string) error { return m.writeRaft(dir, q) }))
	}
	return m.perform(append(steps, step{"committed", m.moveLogAside}, m.setVersion(datadir.Imported))...)
}

// writeRaft writes the same snapshot and the same voters on each controller.
func (m *move) writeRaft(dir string, q quorum) error {
	r := raftnode.Recovered{Index: uint64(q.best.End), Term: uint64(q.term), Write: func(w io.Writer) error {
		b := bufio.NewWriterSize(w, bufferBytes)
		return errors.Join(q.best.writeSnapshot(b), b.Flush())
	}}
	for _, v := range q.voters {
		s := raftnode.Server{ID: raftnode.ServerID{NodeID: int32(v.Self.ID), DirectoryID: v.Directory.String()}, Address: node.Address(v.Listener), Voter: true}
		if r.Voters = append(r.Voters, s); v.Self.ID == m.Identity.NodeID {
			r.Server = s
		}
	}
	return raftnode.WriteRecovered(m.env, dir, r)
}
