package kafka

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/panics"
	"github.com/quorate/quorate/internal/security"
)

// Config configures a Server. Start from [DefaultConfig].
type Config struct {
	// Listeners are the advertised addresses of all listeners of the node. If a client sends another protocol to a
	// Kafka listener, the server logs the address of the listener for that protocol.
	Listeners []image.Listener

	// Authorizer decides the rights of users. Nil means that no ACLs are enforced.
	Authorizer *security.Authorizer
	// Audit records refused and administrative requests. It may be nil.
	Audit *security.Audit
	// Panics keeps a panic in one request from ending the process. It may be nil.
	Panics *panics.Catcher

	// LogLevel is the level of the node's logger, which clients can change. Nil means that they cannot.
	LogLevel *slog.LevelVar

	// ConnectionsMax limits the open connections. Default 4096.
	ConnectionsMax int
	// ConnectionsPerAddressMax limits the open connections from one remote address, at most ConnectionsMax. Default
	// 4096, because all clients behind a NAT gateway share one address.
	ConnectionsPerAddressMax int
	// LoginsMax limits the connections that have not completed their TLS handshake or SASL login. At the limit, a new
	// connection replaces the oldest of these from the address that has the most. Default 2048.
	LoginsMax int
	// LoginMax limits the time from accepting a connection to the end of its login. Default 10 s.
	LoginMax time.Duration
	// IdleMax is the time after which a connection without requests is closed (connections.max.idle.ms). Default 10
	// min.
	IdleMax time.Duration
	// StallMax limits how long a peer may take to send the rest of a request, or to accept the next part of a
	// response. While other requests wait for buffer space, a peer that sends less than 1 MiB/s is
	// disconnected after 1 s. Default 30 s.
	StallMax time.Duration
	// ShutdownMax limits how long a stopping listener waits until pending requests are answered. Default 5 s.
	ShutdownMax time.Duration

	// RequestBytesMax limits the size of a Produce request (socket.request.max.bytes). Default 100 MiB.
	RequestBytesMax int
	// ControlBytesMax limits the size of any other request, at most RequestBytesMax. Default 8 MiB.
	ControlBytesMax int
	// PendingMax limits the unanswered requests of one connection. Default 128.
	PendingMax int
	// BufferedBytesMax limits the total size of the buffers for requests of up to 1 MiB that are being received or
	// processed. The first buffer of each connection (4 KiB) does not count. Default 128 MiB, at least 2 MiB.
	BufferedBytesMax int64
	// LargeBufferedBytesMax limits the total size of the buffers for requests above 1 MiB in the same way. Default 256
	// MiB, at least RequestBytesMax.
	LargeBufferedBytesMax int64
	// DecodedBytesMax limits the total memory of decoded requests that are not answered yet, for all connections
	// together. Records do not count. Requests that need at most 4 KiB do not count either.
	//
	// If a request has to wait for memory, the server closes connections to free memory. It closes only connections
	// with a request that has used memory for more than 1 s, oldest request first. Default 256 MiB, at least 16 MiB.
	DecodedBytesMax int64

	// FetchBytesMax limits the size of the records in one Fetch response (fetch.max.bytes). Default 55 MiB.
	FetchBytesMax int
	// FetchingBytesMax limits the memory for records in Fetch responses that are being sent, for all connections
	// together (fetch.memory.max.bytes). When the limit is reached, all records are sent directly from their files, for
	// at most 1024 partitions in a response. Default 256 MiB, at least FetchBytesMax.
	FetchingBytesMax int64
	// WaitMax limits how long a Produce or Fetch request may wait, whatever timeout the client requests. Default 5 min.
	WaitMax time.Duration

	// ForwardedMax limits the requests that wait for the active controller, for all connections together. Default 256.
	ForwardedMax int
	// ForwardMax limits how long a request may wait for the active controller, whatever timeout the client requests.
	// Default 1 min.
	ForwardMax time.Duration
	// EveryBrokerMax limits how long the response to a change waits until the other live brokers have applied the
	// change too. Default 2 s.
	EveryBrokerMax time.Duration
}

// DefaultConfig returns the default values.
func DefaultConfig() Config {
	return Config{
		ConnectionsMax:           4096,
		ConnectionsPerAddressMax: 4096,
		LoginsMax:                2048,
		LoginMax:                 10 * time.Second,
		IdleMax:                  10 * time.Minute,
		StallMax:                 30 * time.Second,
		ShutdownMax:              5 * time.Second,
		RequestBytesMax:          100 << 20,
		ControlBytesMax:          8 << 20,
		PendingMax:               128,
		BufferedBytesMax:         128 << 20,
		LargeBufferedBytesMax:    256 << 20,
		DecodedBytesMax:          256 << 20,
		FetchBytesMax:            55 << 20,
		FetchingBytesMax:         256 << 20,
		WaitMax:                  5 * time.Minute,
		ForwardedMax:             256,
		ForwardMax:               time.Minute,
		EveryBrokerMax:           2 * time.Second,
	}
}

// Validate returns an error that names each invalid field with its rule and value.
func (c *Config) Validate() error {
	var errs []error
	for _, f := range []struct {
		name  string
		value time.Duration
	}{
		{"LoginMax", c.LoginMax},
		{"IdleMax", c.IdleMax},
		{"StallMax", c.StallMax},
		{"ShutdownMax", c.ShutdownMax},
		{"WaitMax", c.WaitMax},
		{"ForwardMax", c.ForwardMax},
		{"EveryBrokerMax", c.EveryBrokerMax},
	} {
		if f.value <= 0 {
			errs = append(errs, fmt.Errorf("kafka: %s must be more than 0, is %v", f.name, f.value))
		}
	}
	for _, f := range []struct {
		name            string
		value, min, max int64
	}{
		{"ConnectionsMax", int64(c.ConnectionsMax), 1, 1 << 20},
		{"ConnectionsPerAddressMax", int64(c.ConnectionsPerAddressMax), 1, int64(c.ConnectionsMax)},
		{"LoginsMax", int64(c.LoginsMax), 1, 1 << 20},
		{"RequestBytesMax", int64(c.RequestBytesMax), 1024, 1<<31 - 1},
		{"ControlBytesMax", int64(c.ControlBytesMax), 1024, int64(c.RequestBytesMax)},
		{"PendingMax", int64(c.PendingMax), 1, 1 << 16},
		{"BufferedBytesMax", c.BufferedBytesMax, 2 * smallFrame, 1 << 40},
		{"LargeBufferedBytesMax", c.LargeBufferedBytesMax, int64(c.RequestBytesMax), 1 << 40},
		{"DecodedBytesMax", c.DecodedBytesMax, decodedBytesMax, 1 << 40},
		{"FetchBytesMax", int64(c.FetchBytesMax), 1024, 1<<31 - 1},
		{"FetchingBytesMax", c.FetchingBytesMax, int64(c.FetchBytesMax), 1 << 40},
		{"ForwardedMax", int64(c.ForwardedMax), 1, 1 << 16},
	} {
		if f.value < f.min || f.value > f.max {
			errs = append(errs, fmt.Errorf("kafka: %s must be between %d and %d, is %d", f.name, f.min, f.max, f.value))
		}
	}
	return errors.Join(errs...)
}
