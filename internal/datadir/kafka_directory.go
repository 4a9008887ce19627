package datadir

import (
	"bytes"
	"fmt"
	"path/filepath"

	"github.com/quorate/quorate/internal/env"
)

// checkNotKafka returns an error if Apache Kafka has formatted or used the directory. Its meta.properties is valid here,
// but its metadata is not read. So all logs would count as unknown and be deleted, and Kafka could not start there again.
func checkNotKafka(files env.FS, dir string) error {
	if sign := signOfKafka(files, dir); sign != "" {
		return fmt.Errorf("data directory %s belongs to Apache Kafka (it contains %s), and Quorate cannot read Kafka's metadata; "+
			"set an empty or new directory in log.dirs, and copy the records with a Kafka client", dir, sign)
	}
	return nil
}

// signOfKafka describes something in the directory that only Kafka writes, or returns "".
func signOfKafka(files env.FS, dir string) string {
	has := func(name string) bool {
		ok, _ := env.Exists(files, filepath.Join(dir, name)) // the caller reports a directory that cannot be read
		return ok
	}
	const metadataLog, bootstrap = "__cluster_metadata-0", "bootstrap.checkpoint"
	switch {
	case has(metadataLog):
		return metadataLog
	case has(RaftDir) || has(".quorate_life"):
		return "" // a node has run here; earlier releases accepted a directory that Kafka had only formatted
	case has(bootstrap):
		return bootstrap
	}
	// With metadata.log.dir, the metadata log is elsewhere. Java begins meta.properties with an empty comment and the date.
	if text, _ := env.ReadFile(files, filepath.Join(dir, MetaFile)); bytes.HasPrefix(text, []byte("#\n#")) {
		return "Kafka's " + MetaFile
	}
	return ""
}
