package settings

import "strings"

// AppPrefix begins the topic keys that belong to applications. The cluster stores their values without interpretation.
const AppPrefix = "app."

// Limits of the keys with [AppPrefix]. Every node keeps all values in memory.
const (
	// AppKeysMax is the largest number of such keys of one topic.
	AppKeysMax = 64
	// AppValueBytesMax is the largest size of one value.
	AppValueBytesMax = 4096
)

// IsApp reports whether a key of a topic belongs to an application.
func IsApp(name string) bool { return strings.HasPrefix(name, AppPrefix) }

// App returns the description of a key with [AppPrefix].
func App(name string) *Setting {
	return &Setting{Name: name, Scope: Topic, Type: String, Doc: "A value of an application, stored without interpretation."}
}
