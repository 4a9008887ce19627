package kraft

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

// versionAt returns the version of a record that got one new version at each of the steps.
func versionAt(level int32, steps ...int32) (version uint64) {
	for _, step := range steps {
		if level >= step {
			version++
		}
	}
	return version
}
