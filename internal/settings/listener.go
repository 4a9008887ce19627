package settings

import "strings"

// listenerPrefix is the prefix of keys that apply to one listener, in the form listener.name.NAME.KEY.
const listenerPrefix = "listener.name."

// mechanisms are the SASL mechanisms that Kafka's files may name between the listener and a key that begins with sasl.
var mechanisms = []string{"oauthbearer", "plain", "scram-sha-256", "scram-sha-512"}

// ForListener returns the name under which a key is set for one listener. The listener's name is in lower case. Its
// underscores become dots, because the names of environment variables do not distinguish the two.
func ForListener(listener, key string) string {
	return listenerPrefix + strings.ReplaceAll(strings.ToLower(listener), "_", ".") + "." + key
}

// CutListener splits a name in the form listener.name.NAME.KEY. ok is false unless KEY has the scope [Listener].
func CutListener(name string) (listener, key string, ok bool) {
	rest, ok := strings.CutPrefix(name, listenerPrefix)
	for i := 1; ok && i < min(len(rest), comparedMax); i++ { // NAME may contain dots
		if s := byName[rest[i+1:]]; rest[i] != '.' || s == nil || !s.Has(Listener) {
			continue
		}
		listener, key = rest[:i], rest[i+1:]
		for _, m := range mechanisms {
			if before, found := strings.CutSuffix(listener, "."+m); found && strings.HasPrefix(key, "sasl.") {
				return before, key, true
			}
		}
		return listener, key, true
	}
	return "", "", false
}
