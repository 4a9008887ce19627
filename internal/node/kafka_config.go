package node

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/datadir"
	"github.com/quorate/quorate/internal/env"
)

// votersKey is Kafka's key for a static quorum. Quorate's voters are in its log, so a new node refuses the key. A node
// with an imported directory takes the addresses from it, and can then share its file with Kafka.
const votersKey = "controller.quorum.voters"

// KafkaConfig is a configuration that may have been written for Apache Kafka.
type KafkaConfig struct {
	// Config has the roles, the node id and the data directory. Its other fields are complete only if Invalid is nil.
	*Config
	// Given contains all keys as they were written, including those that Quorate does not use. Values may be secret.
	Given map[string]string
	// Voters contains the ids in controller.quorum.voters.
	Voters []image.BrokerID
	// Refused contains the keys that are unknown or have a value that Quorate refuses. Config ignores them.
	Refused map[string]error
	// Warnings describe the keys without effect.
	Warnings []string
	// Invalid is the reason why a node could not start with the other keys, or nil.
	Invalid error
}

// LoadKafka is like Load, but collects the problems instead of returning the first one. It returns an error only if the
// roles, the node id or the data directory are not known.
func LoadKafka(fs env.FS, s Sources) (*KafkaConfig, error) {
	k := &KafkaConfig{Config: &Config{given: map[string]given{}}, Given: map[string]string{}, Refused: map[string]error{}}
	err := s.each(fs, func(name, value, source string) (err error) {
		if k.Given[name] = value; name == votersKey {
			k.Voters, err = k.takeVoters(value, source)
			return err
		}
		warnings, err := k.take(name, value, source)
		if k.Warnings = append(k.Warnings, warnings...); err != nil {
			k.Refused[name] = err
		}
		return nil
	})
	if err != nil {
		return nil, &ConfigError{err}
	}
	if k.Invalid = k.parse(false); k.Invalid == nil {
		_, k.Invalid = k.checkExposure()
	}
	if len(k.Roles) == 0 || k.NodeID < 0 || k.DataDir == "" {
		return nil, &ConfigError{fmt.Errorf("%s: %w", s.File, cmp.Or(k.Refused["node.id"], k.Invalid))}
	}
	slices.Sort(k.Warnings)
	k.Warnings = slices.Compact(k.Warnings)
	return k, nil
}

// takeVoters parses a list of ID@host:port, and returns the ids. The addresses replace the bootstrap servers.
func (c *Config) takeVoters(value, source string) (ids []image.BrokerID, err error) {
	var addresses []string
	for _, voter := range splitList(value) {
		number, address, _ := strings.Cut(voter, "@")
		id, err := datadir.ParseNodeID(number)
		if _, _, invalid := splitAddress(address); err != nil || invalid != nil {
			return nil, fmt.Errorf("%s: %q is not ID@host:port", votersKey, voter)
		}
		ids, addresses = append(ids, id), append(addresses, address)
	}
	// The key of the bootstrap servers has precedence within one source, because it is the first name of its setting.
	const key = "controller.quorum.bootstrap.servers"
	if old := c.given[key]; len(ids) > 0 && (old.source != source || old.value == "") {
		c.given[key] = given{value: strings.Join(addresses, ","), source: source, name: key}
	}
	return ids, nil
}

// isImported reports whether the configured data directory has come from Kafka. It also returns true before the import,
// so that the node refuses the directory and not the configuration. Load reports all errors.
func (s Sources) isImported(fs env.FS) bool {
	c := &Config{given: map[string]given{}}
	_ = s.each(fs, func(name, value, source string) error {
		_, _ = c.take(name, value, source)
		return nil
	})
	dir := strings.TrimSpace(c.given["log.dirs"].value)
	_, version, err := datadir.ReadVersion(fs, dir)
	return dir != "" && err == nil && (version != datadir.Shared || datadir.BelongsToKafka(fs, dir))
}
