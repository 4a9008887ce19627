package node

import (
	"fmt"
	"maps"
	"slices"

	"github.com/quorate/quorate/internal/settings"
)

// ListenerValues returns the values of all settings for one listener. The key listener.name.NAME.KEY takes precedence
// over KEY.
func (c *Config) ListenerValues(listener string) *settings.Values {
	return settings.From(func(key string) (string, bool) { return c.ofListener(listener, key) }, c.Static)
}

// ofListener returns the value of listener.name.NAME.KEY. ok is false if it is not set.
func (c *Config) ofListener(listener, key string) (value string, ok bool) {
	for _, name := range c.listenerKeys(listener, key) {
		if value, ok := c.Static(name); ok {
			return value, true
		}
	}
	return "", false
}

// listenerKeys returns the names that set a key for one listener, in order of precedence.
func (c *Config) listenerKeys(listener, key string) []string {
	names := []string{settings.ForListener(listener, key)}
	aliases := c.aliases()
	for _, kafka := range slices.Sorted(maps.Keys(aliases)) {
		if aliases[kafka] == listener {
			names = append(names, settings.ForListener(kafka, key))
		}
	}
	return names
}

// listenerSettings returns the keys that are set for single listeners, sorted by name.
func (c *Config) listenerSettings() []*settings.Setting {
	var out []*settings.Setting
	for _, name := range slices.Sorted(maps.Keys(c.given)) {
		if _, _, ok := settings.CutListener(name); ok {
			s, _ := settings.Find(name)
			out = append(out, s)
		}
	}
	return out
}

// checkListenerSettings returns an error for a key of an unknown listener, because a misspelt name would leave the
// intended listener without its protection. Nodes can share a file, so the node need not have the listener itself.
func (c *Config) checkListenerSettings() error {
	known := slices.AppendSeq(slices.Clone(predefined), maps.Keys(c.Protocols))
	for _, l := range c.Listeners {
		known = append(known, l.Name)
	}
	for _, s := range c.listenerSettings() {
		listener, key, _ := settings.CutListener(s.Name)
		if !slices.ContainsFunc(known, func(name string) bool { return slices.Contains(c.listenerKeys(name, key), s.Name) }) {
			return fmt.Errorf("%s: listener %s is neither in listeners nor in listener.security.protocol.map; correct the name", s.Name, listener)
		}
	}
	return nil
}
