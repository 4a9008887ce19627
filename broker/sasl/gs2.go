package sasl

import "strings"

// cutHeader parses the GS2 header at the start of the first message of SCRAM and OAUTHBEARER (RFC 5801, section 4). It
// rejects channel binding, because no mechanism with channel binding is offered (RFC 5802, section 6).
func cutHeader(message string) (authzid, rest string, ok bool) {
	fields := strings.SplitN(message, ",", 3)
	if len(fields) < 3 || fields[0] != "n" && fields[0] != "y" {
		return "", "", false
	}
	if fields[1] == "" {
		return "", fields[2], true
	}
	authzid, ok = parseName(fields[1], "a=")
	return authzid, fields[2], ok
}

var nameEscapes = strings.NewReplacer("=2C", ",", "=3D", "=")

// parseName returns the name in a field that starts with prefix. In a name, = may only start =2C or =3D.
func parseName(field, prefix string) (name string, ok bool) {
	name, ok = strings.CutPrefix(field, prefix)
	if !ok || name == "" || strings.Count(name, "=") != strings.Count(name, "=2C")+strings.Count(name, "=3D") {
		return "", false
	}
	return nameEscapes.Replace(name), true
}
