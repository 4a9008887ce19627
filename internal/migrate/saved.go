package migrate

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/fsm/snapshot"
	"github.com/quorate/quorate/internal/env"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// member is a voter. Its directory is zero if the quorum has static voters.
type member struct {
	ID        image.BrokerID
	Directory image.UUID
}

// saved describes the log of one controller. Its file has one line with a checksum and these fields as JSON. A snapshot
// with the translated metadata follows.
type saved struct {
	ClusterID string
	// Self is the controller, and Voters are the voters in its log, with their directories in the old system.
	Self   member
	Voters []member
	// Epoch and End are the position at which the log ends. Term is the highest epoch that the controller has seen.
	Epoch, End, Term int64
	TimeMs           int64
	// Directory and Listener identify the controller in the new quorum.
	Directory image.UUID
	Listener  image.Listener
	// Static is set if Kafka will read its voters from the configuration.
	Static bool

	// path is the file. If it is empty, image is set.
	path  string
	image *image.Image
}

func savedName(id image.BrokerID, verb string) string {
	return fmt.Sprintf("controller-%d.%s", id, verb)
}

// compare orders logs as an election does.
func (s *saved) compare(o *saved) int {
	return cmp.Or(cmp.Compare(s.Epoch, o.Epoch), cmp.Compare(s.End, o.End))
}

func (s *saved) writeSnapshot(w io.Writer) error {
	return snapshot.Write(w, &metadatapb.SnapshotHeader{ClusterId: s.ClusterID, TimeMs: s.TimeMs, RaftIndex: uint64(s.End)}, s.image)
}

// write writes the file. Only its owner can read it, because it contains the keys of users.
func (s *saved) write(files env.FS, path string) error {
	line, err := json.Marshal(s)
	if err != nil {
		return err
	}
	content := bytes.NewBuffer(fmt.Appendf(nil, "%08x %s\n", crc32.ChecksumIEEE(line), line))
	if err := errors.Join(s.writeSnapshot(content), env.MakeDir(files, filepath.Dir(path), 0o700)); err != nil {
		return err
	}
	return env.WriteFileAtomic(files, path, content.Bytes(), 0o600)
}

// readSaved reads and checks a file. The result has no image unless withImage is set.
func readSaved(files env.FS, path string, withImage bool) (*saved, error) {
	file, err := files.OpenFile(path, os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	r, s := bufio.NewReaderSize(file, bufferBytes), &saved{path: path}
	line, err := r.ReadSlice('\n')
	sum, fields, _ := bytes.Cut(bytes.TrimSuffix(line, []byte("\n")), []byte(" "))
	if err != nil || string(sum) != fmt.Sprintf("%08x", crc32.ChecksumIEEE(fields)) {
		err = errors.New("its first line has a wrong checksum")
	} else {
		err = json.Unmarshal(fields, s)
	}
	if err == nil && withImage {
		_, s.image, err = snapshot.Read(r)
	}
	if err != nil {
		return nil, fmt.Errorf("%s is damaged or incomplete: %w; copy it again", path, err)
	}
	return s, nil
}

// readAllSaved returns the files in a directory that were saved for this direction, without their images.
func readAllSaved(files env.FS, dir, verb, clusterID string) (all []*saved, err error) {
	entries, err := files.ReadDir(dir)
	for _, entry := range entries {
		if !strings.HasPrefix(entry.Name(), "controller-") || !strings.HasSuffix(entry.Name(), "."+verb) {
			continue
		}
		s, err := readSaved(files, filepath.Join(dir, entry.Name()), false)
		switch {
		case err != nil:
			return nil, err
		case s.ClusterID != clusterID:
			return nil, fmt.Errorf("%s belongs to cluster %s, but this node to %s: remove the file", s.path, s.ClusterID, clusterID)
		case entry.Name() != savedName(s.Self.ID, verb):
			return nil, fmt.Errorf("%s was saved by controller %d: remove it, or rename it to %s", s.path, s.Self.ID, savedName(s.Self.ID, verb))
		}
		all = append(all, s)
	}
	return all, err
}

// quorum is the start of the new quorum.
type quorum struct {
	// best has the most advanced log. voters are ordered by id.
	best   *saved
	voters []*saved
	// term is higher than each epoch or term of the old quorum.
	term int64
}

// choose returns the new quorum. The result does not depend on the order of the logs. The most advanced log among a
// majority of the voters would win an election, so it has all committed records (Raft paper, §5.4.1). Every voter must
// be given or be in without. Otherwise two nodes could use different majorities, and start with different metadata.
func choose(logs []*saved, without []int32, verb string) (quorum, error) {
	omitted := func(id image.BrokerID) bool { return slices.Contains(without, int32(id)) }
	logs = slices.DeleteFunc(slices.Clone(logs), func(s *saved) bool { return omitted(s.Self.ID) })
	if len(logs) == 0 {
		return quorum{}, fmt.Errorf("no file controller-ID.%s was given: run this command with --save DIR on each controller, and give all files with --from", verb)
	}
	slices.SortFunc(logs, func(a, b *saved) int { return cmp.Compare(a.Self.ID, b.Self.ID) })
	q := quorum{best: slices.MaxFunc(logs, (*saved).compare)}
	for _, s := range logs {
		q.term = max(q.term, s.Term+1, s.Epoch+1)
	}
	for _, v := range q.best.Voters {
		switch i := slices.IndexFunc(logs, func(s *saved) bool { return s.Self.ID == v.ID }); {
		case omitted(v.ID):
		case i < 0:
			return q, fmt.Errorf("the quorum has %d voters, and the file %s is missing: run this command with --save DIR on each controller, copy all files to each node, "+
				"and give them with --from DIR; if controller %d is lost, add --without %[3]d on all nodes", len(q.best.Voters), savedName(v.ID, verb), v.ID)
		case !v.Directory.IsZero() && v.Directory != logs[i].Self.Directory:
			return q, fmt.Errorf("voter %d has the directory %v, but its log was read in %v: use the right directory, or add --without %[1]d on all nodes", v.ID, v.Directory, logs[i].Self.Directory)
		default:
			q.voters = append(q.voters, logs[i])
		}
	}
	slices.SortFunc(q.voters, func(a, b *saved) int { return cmp.Compare(a.Self.ID, b.Self.ID) })
	if 2*len(q.voters) <= len(q.best.Voters) {
		return q, fmt.Errorf("the logs of %d of %d voters are given, so committed records could be missing: give those of a majority", len(q.voters), len(q.best.Voters))
	}
	return q, nil
}

func (q quorum) hasVoter(id image.BrokerID) bool {
	return slices.ContainsFunc(q.voters, func(s *saved) bool { return s.Self.ID == id })
}
