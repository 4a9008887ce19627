package node

import (
	"github.com/quorate/quorate/internal/settings"
)

// This file keeps the names of release 0.1.0 that have moved or changed.

// Default returns the default value of a key. ok is false if the key is unknown or has no default.
//
// Deprecated: Use [Config.Values], which returns the default for each key that is not set.
func (c *Config) Default(key string) (value string, ok bool) { return settings.Default(key) }
