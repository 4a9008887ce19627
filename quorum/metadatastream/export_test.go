package metadatastream

import "github.com/quorate/quorate/fsm/image"

// MoveToken returns a valid token with another position, as a controller with another log would have sent it.
func MoveToken(text string, move func(*image.Position)) string {
	t, _ := parseToken(text)
	move(&t.At)
	return t.String()
}

// ForeignToken returns a token of another cluster.
func ForeignToken() string { return token{Version: tokenVersion, Cluster: checksum("other")}.String() }
