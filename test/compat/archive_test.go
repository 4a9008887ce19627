package compat

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// An archive contains the data directory of each node under the node's id, and manifestFile.
const manifestFile = "manifest.json"

// manifest describes the cluster in an archive.
type manifest struct {
	Stopped            time.Time
	ClusterID          string
	Kafka, Controllers []string
	// Settings contains the key=value pairs of each node, without log.dirs.
	Settings map[int][]string
	// MetadataVersion is the finalized level of metadata.version.
	MetadataVersion int16
	// Groups is set if the release has consumer groups and transactions.
	Groups bool
}

// otherBoot replaces the boot id of the machine that has written an archive.
const otherBoot = "00000000-0000-4000-8000-000000000000"

func archivePath(version, stop string) string { return filepath.Join("testdata", version, stop+".zip") }

func thisBoot(t *testing.T) []byte {
	t.Helper()
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	must(t, err)
	return bytes.TrimSpace(id)
}

// extract unpacks an archive into a new directory. Unless rebooted is set, the nodes last ran in this boot.
func extract(t *testing.T, path string, rebooted bool) (dir string, m manifest) {
	t.Helper()
	z, err := zip.OpenReader(path)
	must(t, err)
	defer z.Close()
	dir, boot := t.TempDir(), thisBoot(t)
	for _, f := range z.File {
		name := filepath.Join(dir, f.Name)
		if f.FileInfo().IsDir() {
			must(t, os.MkdirAll(name, 0o700))
			continue
		}
		data, err := fs.ReadFile(z, f.Name)
		must(t, err)
		if f.Name == manifestFile {
			must(t, json.Unmarshal(data, &m))
		}
		if !rebooted {
			data = bytes.ReplaceAll(data, []byte(otherBoot), boot)
		}
		must(t, os.WriteFile(name, data, 0o600))
		must(t, os.Chtimes(name, f.Modified, f.Modified))
	}
	return dir, m
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
