package log

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

const (
	// partitionMetadataFile is Kafka's name of the file with the topic id of a directory.
	partitionMetadataFile = "partition.metadata"
	// cleanShutdownFile is Kafka's name of the marker of a clean shutdown.
	cleanShutdownFile = ".kafka_cleanshutdown"
	// lifeFile records the last process that used the directory.
	lifeFile = ".quorate_life"
	// bootIDFile is where Linux provides a random id for each boot.
	bootIDFile = "/proc/sys/kernel/random/boot_id"
)

// writePartitionMetadata writes the topic id into the directory of a log. The file is synced later, before the first
// record is appended.
func writePartitionMetadata(f env.FS, dir string, id image.TopicID) error {
	path := filepath.Join(dir, partitionMetadataFile)
	file, err := f.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return storage("create", path, err)
	}
	_, err = file.Write([]byte("version: 0\ntopic_id: " + id.String() + "\n"))
	if cerr := file.Close(); err == nil {
		err = cerr
	}
	return storage("write", path, err)
}

// isUnwritten reports whether partitionMetadataFile has no other bytes than zeros, and no other file shows a record.
// A leader stores its epoch also without records.
func isUnwritten(f env.FS, dir string) bool {
	entries, err := f.ReadDir(dir)
	if err != nil || slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() != partitionMetadataFile && e.Name() != epochFile }) {
		return false
	}
	data, err := env.ReadFile(f, filepath.Join(dir, partitionMetadataFile))
	return err == nil && strings.Trim(string(data), "\x00") == ""
}

// readPartitionMetadata reads the topic id from the directory of a log. The id is zero if the file is missing or damaged.
func readPartitionMetadata(f env.FS, dir string) (id image.TopicID, err error) {
	path := filepath.Join(dir, partitionMetadataFile)
	data, err := env.ReadFile(f, path)
	if errors.Is(err, fs.ErrNotExist) {
		return id, nil
	}
	if err != nil {
		return id, storage("read", path, err)
	}
	version := ""
	for line := range strings.Lines(string(data)) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		switch value = strings.TrimSpace(value); key {
		case "version":
			version = value
		case "topic_id":
			id, err = image.ParseUUID(value)
		}
	}
	if err != nil || version != "0" {
		return image.TopicID{}, nil
	}
	return id, nil
}

// Stop describes how the last process that used the log directory ended.
type Stop struct {
	Kind metadatapb.StopKind
	// PreviousBrokerEpoch is the newest broker epoch that is recorded in the directory, or [image.NoBrokerEpoch].
	PreviousBrokerEpoch image.BrokerEpoch
	// BeforeShutdown is set if, according to the directory, the broker has requested no controlled shutdown since it
	// registered with PreviousBrokerEpoch. If the controller has recorded such a shutdown, the directory is a copy from
	// before the shutdown.
	BeforeShutdown bool
}

// cleanShutdown is the content of the file that marks a clean shutdown, as in Kafka (CleanShutdownFileHandler).
type cleanShutdown struct {
	Version     int   `json:"version"`
	BrokerEpoch int64 `json:"brokerEpoch"`
}

func readCleanShutdown(f env.FS, dir string) (epoch image.BrokerEpoch, found bool, err error) {
	path := filepath.Join(dir, cleanShutdownFile)
	data, err := env.ReadFile(f, path)
	if errors.Is(err, fs.ErrNotExist) {
		return image.NoBrokerEpoch, false, nil
	}
	if err != nil {
		return image.NoBrokerEpoch, false, storage("read", path, err)
	}
	c := cleanShutdown{BrokerEpoch: int64(image.NoBrokerEpoch)}
	if json.Unmarshal(data, &c) != nil {
		return image.NoBrokerEpoch, true, nil // only its existence matters, and an older version may have written it
	}
	return image.BrokerEpoch(c.BrokerEpoch), true, nil
}

func writeCleanShutdown(f env.FS, dir string, epoch image.BrokerEpoch) error {
	data, err := json.Marshal(cleanShutdown{BrokerEpoch: int64(epoch)})
	if err != nil {
		return err
	}
	path := filepath.Join(dir, cleanShutdownFile)
	return storage("write", path, env.WriteFileAtomic(f, path, data, 0o600))
}

// withoutLife is a part of error messages. It describes what happens if the operator removes lifeFile.
const withoutLife = "the previous stop is treated as a crash of the machine, unless the shutdown was clean"

const (
	// incarnationsMax limits life.Incarnations, which keeps the newest entries. The limit is reached only if this
	// number of processes in a row end before they record a registration. If a controller has registered one of the
	// dropped incarnations, the directory is treated as an old copy.
	incarnationsMax = 32
	// unnamedIncarnation is the entry in life.Incarnations for processes of older releases, which did not record their
	// incarnation.
	unnamedIncarnation = ""
)

// life is the content of lifeFile: what the directory records about the last processes that used it.
type life struct {
	Version int `json:"version"`
	// BootID identifies the boot of the machine during which the last process ran. It is empty if unknown, or
	// if the process has had an I/O error.
	BootID string `json:"bootId"`
	// MountID is the [env.MountID] of the directory while the last process ran. Earlier releases do not write it.
	MountID string `json:"mountId,omitempty"`
	// IOError is set if the last process has had an I/O error. Earlier releases ignore it, and use the empty BootID.
	IOError bool `json:"ioError,omitempty"`
	// BrokerEpoch is the broker epoch of the last registration that was recorded in the directory, or nil.
	BrokerEpoch *int64 `json:"brokerEpoch,omitempty"`
	// BeforeShutdown is true from the registration with BrokerEpoch until the broker is about to request a controlled
	// shutdown. It is also false if an earlier release wrote the file, because earlier releases did not have this
	// field.
	BeforeShutdown bool `json:"beforeShutdown,omitempty"`
	// Incarnations are the incarnations of the broker that started after the registration with BrokerEpoch, oldest
	// first. One of them may have registered with a controller and ended before it recorded its broker epoch.
	Incarnations []string `json:"incarnations,omitempty"`
	// Unreported describes how the last process ended, if this was not yet reported to a controller. Otherwise it is
	// nil.
	Unreported *unreportedStop `json:"unreported,omitempty"`
	// Checksums is set by releases that keep the checksums up to date. Earlier releases remove the field.
	Checksums bool `json:"checksums,omitempty"`
}

type unreportedStop struct {
	Kind metadatapb.StopKind `json:"kind"`
}

func readLife(f env.FS, dir string) (l life, found bool, err error) {
	path := filepath.Join(dir, lifeFile)
	data, err := env.ReadFile(f, path)
	if errors.Is(err, fs.ErrNotExist) {
		return life{}, false, nil
	}
	if err != nil {
		return life{}, false, storage("read", path, err)
	}
	if err := json.Unmarshal(data, &l); err != nil {
		return life{}, false, fmt.Errorf("%w; remove the file and start again: %s", malformed(path, "%v", err), withoutLife)
	}
	return l, true, nil
}

func writeLife(f env.FS, dir string, l life) error {
	l.Checksums = true
	data, err := json.Marshal(l)
	if err != nil {
		return err
	}
	path := filepath.Join(dir, lifeFile)
	return storage("write", path, env.WriteFileAtomic(f, path, data, 0o600))
}

// bootID returns the id that Linux has assigned to the current boot of the machine, or "" if it cannot be read.
func bootID(f env.FS) string {
	data, err := env.ReadFile(f, bootIDFile)
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(data))
}

// judgeStop returns how the last process that used the directory ended. marker is true if the process has marked a
// clean shutdown, and epoch is the broker epoch in this marker. ran is true if a process has used the directory before.
// boot and mount identify the current boot and the current mount of the directory. The unsynced data of the last process
// is trusted only if both are unchanged: when a volume is detached or fails, the kernel drops the data without a reboot.
//
// The parameter before may also contain an earlier stop that was not reported to a controller yet. judgeStop then
// returns the worse kind of the two stops, because a clean stop does not restore data that an earlier crash has
// destroyed. But if the unreported kind is STOP_KIND_NEVER_RAN, judgeStop always returns this kind.
func judgeStop(marker bool, epoch image.BrokerEpoch, before life, ran bool, boot, mount string) Stop {
	stop := Stop{metadatapb.StopKind_STOP_KIND_UNSPECIFIED, epoch, before.BeforeShutdown}
	if epoch == image.NoBrokerEpoch && before.BrokerEpoch != nil {
		stop.PreviousBrokerEpoch = image.BrokerEpoch(*before.BrokerEpoch)
	}
	switch {
	case marker:
		stop.Kind = metadatapb.StopKind_STOP_KIND_CLEAN
	case !ran:
		stop.Kind = metadatapb.StopKind_STOP_KIND_NEVER_RAN
	case before.IOError:
		stop.Kind = metadatapb.StopKind_STOP_KIND_MACHINE_CRASH
	case before.BootID == "" || boot == "":
	case before.BootID == boot && (before.MountID == mount || before.MountID == ""): // earlier releases record no mount
		stop.Kind = metadatapb.StopKind_STOP_KIND_PROCESS_CRASH
	default:
		stop.Kind = metadatapb.StopKind_STOP_KIND_MACHINE_CRASH
	}
	if u := before.Unreported; u != nil && (severity(u.Kind) > severity(stop.Kind) ||
		u.Kind == metadatapb.StopKind_STOP_KIND_NEVER_RAN) {
		stop.Kind = u.Kind
	}
	return stop
}

// severity orders the kinds of stops by how much data may have been lost.
func severity(k metadatapb.StopKind) int {
	switch k {
	case metadatapb.StopKind_STOP_KIND_NEVER_RAN:
		return 0
	case metadatapb.StopKind_STOP_KIND_CLEAN:
		return 1
	case metadatapb.StopKind_STOP_KIND_PROCESS_CRASH:
		return 2
	case metadatapb.StopKind_STOP_KIND_UNSPECIFIED:
		return 3
	default:
		return 4
	}
}
