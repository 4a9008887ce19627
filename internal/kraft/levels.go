package kraft

import (
	"strconv"
	"strings"
)

// The range of levels that Kafka 4.4 supports.
const (
	LevelMin = 7
	LevelMax = 33
)

// The levels at which records got new versions.
const (
	levelMigration   = 8
	levelDirectories = 17
	levelELR         = 23
	levelCordons     = 30
)

// releases contains the last level of each release of Kafka, in ascending order.
var releases = []struct {
	name  string
	level int32
}{
	{"3.3", 7}, {"3.4", 8}, {"3.5", 11}, {"3.6", 14}, {"3.7", 19}, {"3.8", 20}, {"3.9", 21},
	{"4.0", 25}, {"4.1", 27}, {"4.2", 29}, {"4.3", 30}, {"4.4", 33},
}

// LevelOf returns the level of a new cluster of a release such as 4.4 or 4.4.1. ok is false for an unknown release.
func LevelOf(release string) (level int32, ok bool) {
	for _, r := range releases {
		patch, found := strings.CutPrefix(release, r.name+".")
		if _, err := strconv.ParseUint(patch, 10, 8); release == r.name || found && err == nil {
			return r.level, true
		}
	}
	return 0, false
}

// ReleaseOf returns the first release that has a level, or "" if the level is above [LevelMax].
func ReleaseOf(level int32) string {
	for _, r := range releases {
		if level <= r.level {
			return r.name
		}
	}
	return ""
}

// versionAt returns the version of a record that got one new version at each of the steps.
func versionAt(level int32, steps ...int32) (version uint64) {
	for _, step := range steps {
		if level >= step {
			version++
		}
	}
	return version
}
