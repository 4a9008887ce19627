package engine

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
)

const (
	// usedLogsFile lists the logs in this directory that the broker has ever used as leader or follower, so that they
	// may contain records. The first line contains the version, the directory id and the lineage. Each of the following
	// lines contains one log. Every line ends with a checksum. A file of version 0 has no lineage field and belongs to
	// the first lineage.
	usedLogsFile    = "used-logs-checkpoint"
	usedLogsVersion = 1
	// usedLogsSlack determines when the list is written again: when it contains more removed logs than this number plus
	// the number of hosted logs.
	usedLogsSlack = 10_000
)

// usedLogs is the list of the logs that this broker has used. A replica becomes leader or follower only after its log
// was added to the list on disk. So if a log is neither on disk nor in the list, it was never used, and no records were
// lost.
//
// In these cases, the list cannot be trusted, and every missing log counts as lost:
//   - The list is missing or damaged, or it was copied from another data directory.
//   - An offline recovery of the metadata log has started a new lineage. The metadata may then contain deleted replicas
//     again, but the list may no longer contain their logs.
//
// All methods may be called from any goroutine. Only one goroutine at a time may call begin or add.
type usedLogs struct {
	e         *env.Env
	name      string
	directory image.UUID
	log       *slog.Logger

	mu      sync.Mutex
	known   bool
	lineage image.LineageNumber // lineage in which the list was started
	ids     map[image.PartitionID]bool

	size int64 // size of the complete lines on disk; used by begin and add
	torn bool  // data of a failed append may follow the complete lines
}

func newUsedLogs(e *env.Env, dir string, directory image.UUID, log *slog.Logger) *usedLogs {
	return &usedLogs{e: e, name: filepath.Join(dir, usedLogsFile), directory: directory, log: log, ids: make(map[image.PartitionID]bool)}
}

// load reads the list that the previous process has written. It ignores a list that it cannot read.
func (u *usedLogs) load() {
	data, err := env.ReadFile(u.e.FS, u.name)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	var lineage image.LineageNumber
	var ids map[image.PartitionID]bool
	if err == nil {
		lineage, ids, err = u.parse(data)
	}
	if err != nil {
		u.log.Warn("the list of used logs is not usable: every missing log counts as lost", "file", u.name, "error", err)
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.known, u.lineage, u.ids = true, lineage, ids
}

// parse decodes the content of the file. It ignores an incomplete last line. The process stopped while it wrote this
// line, so it had not used the log yet.
func (u *usedLogs) parse(data []byte) (lineage image.LineageNumber, ids map[image.PartitionID]bool, err error) {
	data = data[:bytes.LastIndexByte(data, '\n')+1]
	ids = make(map[image.PartitionID]bool)
	head := true
	for line := range strings.Lines(string(data)) {
		text, sum, ok := cutLast(strings.TrimSuffix(line, "\n"))
		if !ok || sum != checksum(text) {
			return 0, nil, fmt.Errorf("the checksum of line %q does not match", line)
		}
		if head {
			if lineage, err = u.parseHead(text); err != nil {
				return 0, nil, err
			}
			head = false
			continue
		}
		topic, partition, _ := strings.Cut(text, " ")
		id := image.PartitionID{}
		if id.Topic, err = image.ParseUUID(topic); err != nil {
			return 0, nil, err
		}
		n, err := strconv.ParseInt(partition, 10, 32)
		if err != nil {
			return 0, nil, err
		}
		id.Partition = int32(n)
		ids[id] = true
	}
	if head {
		return 0, nil, errors.New("it is empty")
	}
	return lineage, ids, nil
}

func (u *usedLogs) head(lineage image.LineageNumber) string {
	return fmt.Sprintf("%d %s %d", usedLogsVersion, u.directory, lineage)
}

func (u *usedLogs) parseHead(text string) (lineage image.LineageNumber, err error) {
	if text == fmt.Sprintf("0 %s", u.directory) {
		return 0, nil
	}
	if _, number, ok := cutLast(text); ok {
		n, err := strconv.ParseInt(number, 10, 32)
		if lineage = image.LineageNumber(n); err == nil && n >= 0 && text == u.head(lineage) {
			return lineage, nil
		}
	}
	return 0, fmt.Errorf("it begins with %q, not with version %d and directory %s", text, usedLogsVersion, u.directory)
}

func cutLast(line string) (before, last string, ok bool) {
	i := strings.LastIndexByte(line, ' ')
	if i < 0 {
		return "", "", false
	}
	return line[:i], line[i+1:], true
}

func checksum(text string) string { return fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(text))) }

func appendLine(b []byte, text string) []byte { return fmt.Appendf(b, "%s %s\n", text, checksum(text)) }

func lineOf(id image.PartitionID) string { return fmt.Sprintf("%s %d", id.Topic, id.Partition) }

// neverUsed reports whether this broker has certainly never used the log of a replica. lineage is the lineage of the
// metadata that contains the replica. If the list belongs to another lineage, the result is false.
func (u *usedLogs) neverUsed(lineage image.LineageNumber, id image.PartitionID) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.known && u.lineage == lineage && !u.ids[id]
}

// begin replaces the list on disk by a new one for the given lineage. The new list contains the logs in onDisk, and the
// logs in the old list whose replicas are still assigned to this broker.
func (u *usedLogs) begin(lineage image.LineageNumber, onDisk []image.PartitionID, isAssigned func(image.PartitionID) bool) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	ids := make(map[image.PartitionID]bool, len(onDisk))
	for id := range u.ids {
		if isAssigned(id) {
			ids[id] = true
		}
	}
	for _, id := range onDisk {
		ids[id] = true
	}
	data := appendLine(nil, u.head(lineage))
	for _, id := range slices.SortedFunc(maps.Keys(ids), image.PartitionID.Compare) {
		data = appendLine(data, lineOf(id))
	}
	if err := env.WriteFileAtomic(u.e.FS, u.name, data, 0o600); err != nil {
		return fmt.Errorf("write %s: %w", u.name, err)
	}
	u.known, u.lineage, u.ids = true, lineage, ids
	u.size, u.torn = int64(len(data)), false
	return nil
}

// hasSlack reports whether the list contains so many removed logs that it should be written again. See usedLogsSlack.
func (u *usedLogs) hasSlack(hosted int) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return len(u.ids) > 2*hosted+usedLogsSlack
}

// missing returns those of the given replicas whose logs are not in the list of used logs yet.
func (u *usedLogs) missing(lists ...[]image.LocalPartition) (missing []image.LocalPartition) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, list := range lists {
		for _, l := range list {
			if !u.ids[l.ID] {
				missing = append(missing, l)
			}
		}
	}
	return missing
}

// add adds replicas to the list. When it returns nil, their lines are synced.
func (u *usedLogs) add(list []image.LocalPartition) error {
	var data []byte
	for _, l := range list {
		data = appendLine(data, lineOf(l.ID))
	}
	// After a crash of the machine, the list must not contain a log whose new directory has disappeared.
	if err := u.e.FS.SyncDir(filepath.Dir(u.name)); err != nil {
		return fmt.Errorf("sync the directory of %s: %w", u.name, err)
	}
	u.e.At("broker.used-logs.before-write")
	if err := u.append(data); err != nil {
		return fmt.Errorf("write %s: %w", u.name, err)
	}
	u.e.At("broker.used-logs.after-write")
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, l := range list {
		u.ids[l.ID] = true
	}
	return nil
}

// append adds complete lines to the end of the file and syncs them. After an error it removes the incomplete data. If
// this fails too, the next call of append removes it.
func (u *usedLogs) append(data []byte) (err error) {
	file, err := u.e.FS.OpenFile(u.name, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	if u.torn {
		if err := file.Truncate(u.size); err != nil {
			return err
		}
	}
	u.torn = true
	_, err = file.Write(data)
	if err == nil {
		err = file.Sync()
	}
	if err != nil {
		cut := file.Truncate(u.size)
		u.torn = cut != nil
		return errors.Join(err, cut)
	}
	u.size, u.torn = u.size+int64(len(data)), false
	return nil
}
