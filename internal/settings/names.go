package settings

// NamesIn returns the names of the settings that [In] returns.
func NamesIn(scope Scope) []string {
	var names []string
	for _, s := range In(scope) {
		names = append(names, s.Name)
	}
	return names
}

// Default returns the default value of a key. ok is false if the key is unknown or has no default.
func Default(name string) (value string, ok bool) {
	s, ok := Find(name)
	if !ok {
		return "", false
	}
	return s.Default, s.Default != ""
}
