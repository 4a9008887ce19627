package migrate

import (
	"encoding/binary"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/broker/recordbatch"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
)

const noShareGroups = "only Kafka's brokers have share groups; their records are kept, but not used"

// partitionDir matches the directory of a partition log. A renamed one has an id of 32 digits and a suffix.
var partitionDir = regexp.MustCompile(`^(.+)-\d+(?:\.([0-9a-f]{32})-(delete|stray|future))?$`)

// partitionLogs returns the names of the partition logs and of the stray logs in the data directory. Stray logs are
// those that a broker has renamed because its metadata did not contain them.
func (m *move) partitionLogs() (live, stray []string, err error) {
	entries, err := m.env.FS.ReadDir(m.Dir)
	for _, entry := range entries {
		switch match := partitionDir.FindStringSubmatch(entry.Name()); {
		case !entry.IsDir() || isOurs(entry) || strings.HasPrefix(entry.Name(), metadataTopic+"-"):
		case match == nil:
			m.note("%s is no partition log, and Kafka's brokers do not start with it", filepath.Join(m.Dir, entry.Name()))
		case match[3] == "":
			live = append(live, entry.Name())
		case match[3] == "stray":
			stray = append(stray, entry.Name())
		case match[3] == "future":
			m.block("log.dirs", filepath.Join(m.Dir, entry.Name()), "a replica is being moved between directories: let Kafka complete this")
		}
	}
	m.Logs = len(live)
	return live, stray, err
}

// checkKafkaLogs adds an item for everything in Kafka's partition logs that the next broker would not serve. im is the
// imported metadata, or nil if it is not known here.
func (m *move) checkKafkaLogs(names []string, im *image.Image) error {
	if im != nil && len(names) > 0 {
		if b, ok := im.Broker(m.Identity.NodeID); !ok || b.DirectoryID != m.Identity.DirectoryID {
			m.drop("unknown.logs", m.Dir, "the metadata has no registration of this broker with this directory, so all its logs count as lost")
		}
	}
	for i, name := range names {
		dir := filepath.Join(m.Dir, name)
		if im != nil && !hasTopicOf(m.env.FS, dir, im) {
			m.drop("unknown.logs", dir, "the metadata does not contain the topic, so the log will be removed: the topic was deleted, or the metadata log is incomplete")
		}
		if !m.KafkaBrokers {
			if err := m.checkSegments(dir); err != nil {
				return err
			}
		}
		m.progress("checking partition logs", int64(i+1), int64(len(names)))
	}
	return nil
}

// hasTopicOf reports whether the image contains the topic of a log. A log without a topic id has no records.
func hasTopicOf(files env.FS, dir string, im *image.Image) bool {
	text, _ := env.ReadFile(files, filepath.Join(dir, "partition.metadata"))
	_, value, _ := strings.Cut(string(text), "topic_id:")
	id, err := image.ParseUUID(strings.TrimSpace(value))
	_, known := im.TopicByID(id)
	return known || err != nil
}

// checkSegments looks for batches in the formats before Kafka 0.11. The format of a log only rises, so such a batch
// would be the first one of a segment.
func (m *move) checkSegments(dir string) error {
	byKind, err := listLog(m.env.FS, dir)
	if err != nil {
		return err
	}
	for _, s := range byKind["log"] {
		old, err := hasOldFormat(m.env.FS, s)
		if old {
			m.block("message.format", s.path, "the segment has records in a format before Kafka 0.11: let retention remove it, or copy the topic with a client")
		}
		if old || err != nil {
			return err
		}
	}
	if strings.HasPrefix(filepath.Base(dir), image.ConsumerOffsetsTopic+"-") {
		m.checkGroups(byKind["log"])
	}
	return nil
}

func hasOldFormat(files env.FS, s numbered) (bool, error) {
	const magicAt = 16 // in all formats
	if s.size <= magicAt {
		return false, nil
	}
	file, err := files.OpenFile(s.path, os.O_RDONLY, 0)
	if err != nil {
		return false, err
	}
	defer file.Close()
	start := make(recordbatch.Batch, magicAt+1)
	if _, err := io.ReadFull(file, start); err != nil {
		return false, fmt.Errorf("%s: %w", s.path, err)
	}
	preallocated := binary.BigEndian.Uint32(start[8:]) == 0
	return start.Magic() < recordbatch.Magic && !preallocated, nil
}

// checkGroups adds an item for each share group and streams group in a partition of __consumer_offsets.
func (m *move) checkGroups(segments []numbered) {
	const shareGroup, streamsGroup = "\x00\x0b", "\x00\x11" // the types of their main records
	live := map[string]bool{}
	for _, s := range segments {
		// A broker that was killed can leave an incomplete batch. The next broker handles that, and all other damage.
		_ = eachBatch(m.env.FS, s.path, func(b recordbatch.Batch) error {
			return eachRecord(b, func(r recordbatch.Record) error {
				if len(r.Key) >= 4 && !b.IsControl() && (string(r.Key[:2]) == shareGroup || string(r.Key[:2]) == streamsGroup) {
					live[string(r.Key)] = r.Value != nil
				}
				return nil
			})
		})
	}
	for _, key := range slices.Sorted(maps.Keys(live)) {
		switch place := fmt.Sprintf("group %q", key[4:]); {
		case !live[key]:
		case key[:2] == shareGroup:
			m.drop("share.groups", place, noShareGroups)
		default:
			m.drop("streams.groups", place, "only Kafka's brokers have streams groups; their offsets are kept: set group.protocol=classic in the application")
		}
	}
}

// dateStrays gives stray logs the current time. Quorate's broker reads the time from the first 12 digits of the id, and
// removes the log some days later. Kafka's ids are random.
func (m *move) dateStrays(names []string) error {
	for _, name := range names {
		at := partitionDir.FindStringSubmatchIndex(name)[4]
		dated := fmt.Sprintf("%s%012x%s", name[:at], m.env.Now().UnixMilli(), name[at+12:])
		if dated == name {
			continue
		}
		if err := m.env.FS.Rename(filepath.Join(m.Dir, name), filepath.Join(m.Dir, dated)); err != nil {
			return err
		}
	}
	return nil
}

// removeEmptyCheckpoints removes the files that Kafka has created at its start, and never written. For Quorate's broker,
// an empty checkpoint is a damaged one.
func (m *move) removeEmptyCheckpoints() error {
	entries, err := m.env.FS.ReadDir(m.Dir)
	for _, entry := range entries {
		if path := filepath.Join(m.Dir, entry.Name()); err == nil && strings.HasSuffix(path, "-offset-checkpoint") {
			var info fs.FileInfo
			if info, err = m.env.FS.Stat(path); err == nil && info.Size() == 0 {
				err = m.env.FS.Remove(path)
			}
		}
	}
	return err
}
