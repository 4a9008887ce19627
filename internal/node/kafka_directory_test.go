package node

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestDirectoryOfKafkaIsRefused(t *testing.T) {
	const javaHeader = "#\n#Fri Dec 25 10:00:00 UTC 2026\n"
	for _, c := range []struct {
		header  string
		entries []string
		want    string
	}{
		{"", []string{"__cluster_metadata-0", "orders-0"}, "__cluster_metadata-0"},
		{"", []string{"__cluster_metadata-0", "raft"}, "__cluster_metadata-0"},
		{"", []string{"bootstrap.checkpoint"}, "bootstrap.checkpoint"},
		{javaHeader, []string{"orders-0"}, "Kafka's meta.properties"},
		{javaHeader, []string{"bootstrap.checkpoint", ".quorate_life"}, ""},
		{"# restored by the operator\n", []string{"orders-0"}, ""},
	} {
		o := runOptions(t)
		dir := t.TempDir()
		o.Config.DataDir = dir
		meta := fmt.Sprintf("%sversion=1\ncluster.id=%s\nnode.id=%d\ndirectory.id=%s\n", c.header, RandomUUID(), o.Config.NodeID, RandomUUID())
		if err := os.WriteFile(filepath.Join(dir, metaFile), []byte(meta), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, name := range c.entries {
			if err := os.Mkdir(filepath.Join(dir, name), 0o700); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := CheckIdentity(o.Env.FS, o.Config, ""); (err == nil) != (c.want == "") {
			t.Fatalf("%v: %v", c.entries, err)
		}
		if c.want == "" {
			continue
		}
		_, formatErr := Format(o.Env, FormatOptions{Config: o.Config, ClusterID: RandomUUID()})
		for _, err := range []error{Run(t.Context(), o), formatErr} {
			if err == nil || !strings.Contains(err.Error(), "belongs to Apache Kafka (it contains "+c.want+")") {
				t.Errorf("%v: %v", c.entries, err)
			}
		}
		if entries, _ := os.ReadDir(dir); len(entries) != len(c.entries)+1 {
			t.Errorf("%v: the directory now contains %v", c.entries, entries)
		}
	}
}
