package datadir

import (
	"bytes"
	"fmt"
	"path/filepath"

	"github.com/quorate/quorate/internal/env"
)

// The versions of meta.properties. Apache Kafka starts only with Shared, so the others lock it out.
const (
	// Shared is the version of both systems. The other content of the directory shows to which one it belongs.
	Shared = "1"
	// Imported is the version of a directory that has moved from Kafka to Quorate.
	Imported = "quorate-1"
	// Importing and Exporting are the versions while a directory moves. Quorate does not start with them either.
	Importing = "quorate-importing"
	Exporting = "quorate-exporting"
	// OfKafka is written as Shared, with the comment by which Kafka's file is recognized.
	OfKafka = "kafka"
)

// javaHeader begins a properties file that Java has written: an empty comment, and one with the date.
const javaHeader = "#\n#"

// WriteVersion replaces meta.properties.
func WriteVersion(files env.FS, dir string, id Identity, version string) error {
	text := id.text(version)
	if version == OfKafka {
		text = append([]byte(javaHeader+"This directory belongs to Apache Kafka.\n"), id.text(Shared)...)
	}
	return env.WriteFileAtomic(files, filepath.Join(dir, MetaFile), text, 0o600)
}

// BelongsToKafka reports whether Apache Kafka has formatted or used the directory since its last import.
func BelongsToKafka(files env.FS, dir string) bool { return signOfKafka(files, dir) != "" }

// checkNotKafka returns an error if the directory belongs to Apache Kafka, or is moving. Kafka's meta.properties is valid
// here, but its metadata is not read. So all logs would count as unknown and be deleted, and Kafka could not start again.
func checkNotKafka(files env.FS, dir string) error {
	if _, version, _ := ReadVersion(files, dir); version == Importing || version == Exporting {
		verb := map[string]string{Importing: "import", Exporting: "export"}[version]
		return fmt.Errorf("the %s of data directory %s was interrupted; run quorate %[1]s kafka again", verb, dir)
	}
	if sign := signOfKafka(files, dir); sign != "" {
		return fmt.Errorf("data directory %s belongs to Apache Kafka (it contains %s); continue from it with quorate import kafka, "+
			"or set an empty or new directory in log.dirs", dir, sign)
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
	switch _, version, _ := ReadVersion(files, dir); {
	case has(metadataLog):
		return metadataLog
	case version == Imported:
		return ""
	case has(RaftDir) || has(".quorate_life"):
		return "" // a node has run here; earlier releases accepted a directory that Kafka had only formatted
	case has(bootstrap):
		return bootstrap
	}
	// With metadata.log.dir, the metadata log is elsewhere.
	if text, _ := env.ReadFile(files, filepath.Join(dir, MetaFile)); bytes.HasPrefix(text, []byte(javaHeader)) {
		return "Kafka's " + MetaFile
	}
	return ""
}
