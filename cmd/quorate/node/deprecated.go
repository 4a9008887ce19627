package node

import (
	"strings"

	"github.com/quorate/quorate/internal/settings"
)

// This file keeps the names of release 0.1.0 that have moved or changed.

// IsKey reports whether name is a configuration key.
//
// Deprecated: [Load] refuses unknown keys.
func IsKey(name string) bool {
	_, ok := settings.Find(name)
	return ok
}

// VariableOf returns the environment variable that sets a key, for example QUORATE_NODE_ID for node.id.
//
// Deprecated: Use [KeyOfVariable], which converts in the other direction.
func VariableOf(key string) string {
	return "QUORATE_" + strings.ToUpper(strings.ReplaceAll(key, ".", "_"))
}

// Default returns the default value of a key. ok is false if the key is unknown or has no default.
//
// Deprecated: Use [Config.Values], which returns the default for each key that is not set.
func (c *Config) Default(key string) (value string, ok bool) { return settings.Default(key) }
