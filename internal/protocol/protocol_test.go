package protocol_test

import (
	"bytes"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/protocol"
)

func TestProtocolIsRecognizedByFirstBytes(t *testing.T) {
	for first, want := range map[string]protocol.Protocol{
		"\x00\x00\x00\x20": protocol.Kafka, "PRI ": protocol.GRPC, "QRT2": protocol.Raft, "GET ": protocol.HTTP, "\x16\x03\x01\x02": protocol.TLS,
		"\x00\x00\x00\x00": "", "\xff\xff\xff\xff": "", "SSH-": "",
	} {
		if got := protocol.Recognize([4]byte([]byte(first))); got != want {
			t.Errorf("%q: %q, want %q", first, got, want)
		}
	}
}

func TestActionContainsThePort(t *testing.T) {
	listeners := []image.Listener{{Name: "GRPC", Host: "::1", Port: 9192}, {Name: "KAFKA", Host: "b1", Port: 9092}}
	for speaks, want := range map[protocol.Protocol]string{
		protocol.Kafka: "use the KAFKA listener of this node, b1:9092",
		protocol.GRPC:  "use the GRPC listener of this node, [::1]:9192",
		protocol.Raft:  "use the RAFT listener of another node: this one has none",
		protocol.TLS:   "this listener does not use TLS: connect in plain text, or set ssl.keystore.location and the listener's security protocol",
	} {
		if got := protocol.Action(speaks, listeners); got != want {
			t.Errorf("%s: %q, want %q", speaks, got, want)
		}
	}
}

// A connection with another protocol is closed after its first bytes, however they arrive. Other connections lose no
// byte.
func TestListenerClosesForeignConnections(t *testing.T) {
	inner, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer inner.Close()
	var refused []protocol.Protocol
	l := protocol.Only(protocol.GRPC, inner, func(_ net.Addr, p protocol.Protocol) { refused = append(refused, p) })
	for _, c := range []struct {
		sent    string
		foreign protocol.Protocol
	}{
		{"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", ""}, {"garbage", ""}, {"PR", ""}, {"GET / HTTP/1.1\r\n\r\n", protocol.HTTP}, {"\x00\x00\x00\x10\x00\x12", protocol.Kafka},
	} {
		for _, step := range []int{1, 3, 64} {
			refused = nil
			client, err := net.Dial("tcp", inner.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			if _, err := io.WriteString(client, c.sent); err != nil {
				t.Fatal(err)
			}
			server, err := l.Accept()
			if err != nil {
				t.Fatal(err)
			}
			if c.foreign == "" {
				client.Close() // ends the server's read
			}
			var got bytes.Buffer
			if _, err := io.CopyBuffer(struct{ io.Writer }{&got}, struct{ io.Reader }{server}, make([]byte, step)); err != nil {
				t.Errorf("%q: %v", c.sent, err)
			}
			if c.foreign == "" && (got.String() != c.sent || refused != nil) {
				t.Errorf("%q in parts of %d bytes: read %q, refused %v", c.sent, step, got.String(), refused)
			}
			if c.foreign != "" && (len(refused) != 1 || refused[0] != c.foreign || got.Len() >= 4) {
				t.Errorf("%q in parts of %d bytes: read %q, refused %v, want %s", c.sent, step, got.String(), refused, c.foreign)
			}
			if c.foreign != "" {
				client.SetReadDeadline(time.Now().Add(10 * time.Second))
				if _, err := client.Read(make([]byte, 1)); err == nil || errors.Is(err, net.ErrClosed) || isTimeout(err) {
					t.Errorf("%q: the client reads %v, want a closed connection", c.sent, err)
				}
			}
			client.Close()
			server.Close()
		}
	}
}

func isTimeout(err error) bool {
	var timeout net.Error
	return errors.As(err, &timeout) && timeout.Timeout()
}
