package node

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/magiconair/properties"

	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/settings"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// configBytesMax limits the size of a configuration file.
const configBytesMax = 1 << 20

// Sources are the sources of a node's configuration.
type Sources struct {
	// File is the path of a properties file, or empty.
	File string
	// Set contains key=value pairs of the command line.
	Set []string
	// Environ is the environment in the form of os.Environ.
	Environ []string
	// Partial is set for a configuration that is only printed. Required keys may then be missing, and Load does not
	// check whether the values contradict each other.
	Partial bool
}

// Names of the sources of a value. The first source in this list that sets a key takes precedence.
const (
	sourceSet         = "--set"
	sourceEnvironment = "environment"
	sourceFile        = "file"
	sourceDefault     = "default"
	// sourceProgram is the only source of FromSettings.
	sourceProgram = "settings"
)

// ConfigError is an error in a configuration.
type ConfigError struct{ err error }

func (e *ConfigError) Error() string { return e.err.Error() }

// Unwrap returns the wrapped error.
func (e *ConfigError) Unwrap() error { return e.err }

// Load reads a configuration. The precedence is: --set, the environment, the file, the default. For an unknown key it
// returns an error, which suggests the most similar known key. The warnings list keys that have no effect. All errors
// are of type [*ConfigError].
func Load(fs env.FS, s Sources) (c *Config, warnings []string, err error) {
	if c, warnings, err = load(fs, s); err != nil {
		if s.File == "" {
			err = fmt.Errorf("%w; no file was given with --config", err)
		}
		return nil, nil, &ConfigError{err}
	}
	return c, warnings, nil
}

// FromSettings is like Load for the keys and values that a program has set. It reads neither a file nor the environment.
func FromSettings(values map[string]string) (c *Config, warnings []string, err error) {
	c = &Config{given: make(map[string]given)}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		w, err := c.take(key, strings.TrimSpace(values[key]), sourceProgram)
		if err != nil {
			return nil, nil, &ConfigError{err}
		}
		warnings = append(warnings, w...)
	}
	if err := c.parse(false); err != nil {
		return nil, nil, &ConfigError{err}
	}
	return c, warnings, nil
}

// ReadSettings returns the keys and values of a properties file without checking them.
func ReadSettings(fs env.FS, name string) (map[string]string, error) {
	pairs, err := readProperties(fs, name)
	if err != nil {
		return nil, err
	}
	values := make(map[string]string, len(pairs))
	for _, pair := range pairs {
		values[pair[0]] = pair[1]
	}
	return values, nil
}

func load(fs env.FS, s Sources) (c *Config, warnings []string, err error) {
	c = &Config{given: make(map[string]given)}
	imported := s.isImported(fs)
	err = s.each(fs, func(name, value, source string) error {
		if imported && name == votersKey {
			_, err := c.takeVoters(value, source)
			return err
		}
		w, err := c.take(name, value, source)
		warnings = append(warnings, w...)
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	if err := c.parse(s.Partial); err != nil {
		return nil, nil, err
	}
	slices.Sort(warnings)
	return c, slices.Compact(warnings), nil
}

// each calls take for each key in the sources, in ascending order of precedence.
func (s Sources) each(fs env.FS, take func(name, value, source string) error) error {
	file, err := readProperties(fs, s.File)
	if err != nil {
		return err
	}
	for _, pair := range file {
		if err := take(pair[0], pair[1], sourceFile); err != nil {
			return fmt.Errorf("%s: %w", s.File, err)
		}
	}
	for _, variable := range s.Environ {
		name, value, _ := strings.Cut(variable, "=")
		if key, ok := KeyOfVariable(name); ok {
			if err := take(key, value, sourceEnvironment); err != nil {
				return fmt.Errorf("environment %s: %w", name, err)
			}
		}
	}
	for _, pair := range s.Set {
		name, value, ok := strings.Cut(pair, "=")
		if !ok {
			return fmt.Errorf("--set %s is not key=value", pair)
		}
		if err := take(strings.TrimSpace(name), strings.TrimSpace(value), sourceSet); err != nil {
			return fmt.Errorf("--set: %w", err)
		}
	}
	return nil
}

// readProperties reads a file in the syntax of Java's properties files. Like Kafka, it does not expand ${…}.
func readProperties(fs env.FS, name string) ([][2]string, error) {
	if name == "" {
		return nil, nil
	}
	if info, err := fs.Stat(name); err == nil && info.Size() > configBytesMax {
		return nil, fmt.Errorf("%s has %d bytes; the limit is %d", name, info.Size(), configBytesMax)
	}
	data, err := env.ReadFile(fs, name)
	if err != nil {
		return nil, fmt.Errorf("cannot read the configuration: %w", err)
	}
	loader := properties.Loader{Encoding: properties.UTF8, DisableExpansion: true}
	p, err := loader.LoadBytes(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	var pairs [][2]string
	for _, k := range p.Keys() {
		v, _ := p.Get(k)
		pairs = append(pairs, [2]string{k, strings.TrimSpace(v)})
	}
	return pairs, nil
}

// take stores the value of one key from one source. A setting can have several names. If the source uses more than one
// of them, the first one in the order of [settings.Setting.Names] applies. take returns a warning for a key without
// effect. It returns an error for a wrong value, and for an unknown key.
func (c *Config) take(name, value, source string) (warnings []string, err error) {
	s, ok := settings.Find(name)
	if !ok {
		return nil, unknownKey(name)
	}
	if s.Class == settings.NoEffect {
		return []string{fmt.Sprintf("%s has no effect: %s", name, s.Why)}, nil
	}
	if err := checkNoSecret(value); err != nil {
		return nil, fmt.Errorf("%s %w", name, err)
	}
	converted, err := s.Convert(name, value)
	if err == nil {
		err = s.Check(converted)
	}
	if err != nil {
		if s.Class == settings.Used || s.Default != "" { // other values may be secrets
			name = fmt.Sprintf("%s=%q", name, controllerpb.Echo(value))
		}
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	names := s.Names()
	if old := c.given[s.Name]; old.source == source && slices.Index(names, old.name) < slices.Index(names, name) {
		return nil, nil
	}
	c.given[s.Name] = given{value: converted, source: source, name: name}
	return nil, nil
}

// checkNoSecret returns an error if a value contains a key or a password. No setting holds a secret, so the node can print
// every value, and return it to Kafka clients. The keys of Kafka that take passwords have the class [settings.Refused].
func checkNoSecret(value string) error {
	if strings.Contains(value, "-----BEGIN") {
		return errors.New("contains a key or certificate: write it to a file, and set the path of the file")
	}
	if u, err := url.Parse(value); err == nil && u.User != nil {
		return errors.New("contains a URL with a user or a password, but settings are not secret: remove this part")
	}
	return nil
}

// unknownKey returns the error for an unknown key. It suggests a similar key, if there is one.
func unknownKey(name string) error {
	if nearest := settings.Nearest(name, settings.File|settings.NewCluster); nearest != "" {
		return fmt.Errorf("unknown key %s; did you mean %s?", name, nearest)
	}
	return fmt.Errorf("unknown key %s; quorate server --print-config lists all keys", controllerpb.Echo(name))
}

// parse converts the values in c.given and sets the fields of c. Unless partial is set, it also calls validate.
func (c *Config) parse(partial bool) error {
	c.NodeID = -1
	for _, f := range fields {
		g := c.given[f.name]
		if g.value == "" {
			continue
		}
		if err := f.set(c, g.value); err != nil {
			return fmt.Errorf("%s (%s): %w", f.name, g.source, err)
		}
	}
	if partial {
		return nil
	}
	return c.validate()
}

// KeyOfVariable returns the key that an environment variable sets, for example node.id for QUORATE_NODE_ID. ok is false
// for variables that set no key.
func KeyOfVariable(variable string) (key string, ok bool) {
	key, ok = strings.CutPrefix(variable, "QUORATE_")
	key = strings.ToLower(strings.ReplaceAll(key, "_", "."))
	if _, known := settings.Find(key); !ok || !known {
		return "", false
	}
	return key, true
}
