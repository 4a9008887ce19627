package protocol

import (
	"encoding/binary"
	"net"
	"strconv"

	"github.com/quorate/quorate/fsm/image"
)

// Protocol is the protocol that a client uses. A node's listener for a protocol has the same name as the protocol.
type Protocol string

// The protocols that Recognize returns.
const (
	Kafka Protocol = "KAFKA"
	GRPC  Protocol = "GRPC"
	Raft  Protocol = "RAFT"
	HTTP  Protocol = "HTTP"
	TLS   Protocol = "TLS"
)

// kafkaRequestBytesMax is the maximum size of a client's first request that is recognized as a Kafka request. Kafka
// clients always begin with a small one.
const kafkaRequestBytesMax = 1 << 20

// Recognize returns the protocol of a client whose connection begins with these bytes, or "" if they belong to no known
// protocol.
func Recognize(first [4]byte) Protocol {
	switch string(first[:]) {
	case "PRI ": // the HTTP/2 preface (RFC 9113, 3.4)
		return GRPC
	case "GET ", "POST", "HEAD", "PUT ", "OPTI", "DELE", "PATC", "CONN":
		return HTTP
	}
	switch {
	case string(first[:3]) == "QRT": // the Raft handshake, in any version
		return Raft
	case first[0] == 0x16 && first[1] == 0x03: // a handshake record (RFC 8446, 5.1)
		return TLS
	}
	if size := binary.BigEndian.Uint32(first[:]); size >= 8 && size <= kafkaRequestBytesMax { // a request header has 8 bytes or more
		return Kafka
	}
	return ""
}

// Action returns the advice for a client that uses the protocol p on the wrong listener, as text for a log line.
// listeners are all listeners of the node.
func Action(p Protocol, listeners []image.Listener) string {
	if p == TLS {
		return "this listener does not use TLS: connect in plain text, or set ssl.keystore.location and the listener's security protocol"
	}
	for _, l := range listeners {
		if l.Name == string(p) {
			return "use the " + l.Name + " listener of this node, " + net.JoinHostPort(l.Host, strconv.Itoa(int(l.Port)))
		}
	}
	return "use the " + string(p) + " listener of another node: this one has none"
}
