package log

import (
	"errors"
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
)

// writePartitionMetadata writes the topic id into the directory of a log. The file is synced later, before the first
// record is appended.
func writePartitionMetadata(f env.FS, dir string, id image.TopicID) error {
	return writeTopicID(f, dir, id, os.O_CREATE|os.O_TRUNC)
}

// writeTopicID opens partitionMetadataFile with these further flags, and writes its content.
func writeTopicID(f env.FS, dir string, id image.TopicID, flags int) error {
	path := filepath.Join(dir, partitionMetadataFile)
	file, err := f.OpenFile(path, os.O_WRONLY|flags, 0o600)
	if err != nil {
		return storage("create", path, err)
	}
	_, err = file.Write([]byte("version: 0\ntopic_id: " + id.String() + "\n"))
	if cerr := file.Close(); err == nil {
		err = cerr
	}
	return storage("write", path, err)
}

// markUnwritten leaves an empty partitionMetadataFile in a directory that has neither records nor a topic id.
func markUnwritten(f env.FS, dir string) error {
	path := filepath.Join(dir, partitionMetadataFile)
	file, err := f.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err == nil {
		err = file.Close()
	}
	return storage("create", path, err)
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
