package certs

import (
	"log/slog"

	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/security"
)

// ClientAuth specifies whether a listener requests certificates from its clients, as Kafka's ssl.client.auth does.
type ClientAuth string

// The values of ssl.client.auth. With AuthRequested, a client without a certificate is anonymous, and a client with an
// invalid one is refused.
const (
	AuthNone      ClientAuth = "none"
	AuthRequested ClientAuth = "requested"
	AuthRequired  ClientAuth = "required"
)

// Files contains the paths of PEM files.
type Files struct {
	// Key contains the private key, and Chain the certificate followed by its intermediate CAs. They may be the same
	// file. Both are empty for a client without a certificate.
	Key, Chain string
	// Trust contains the trusted CAs. If it is empty, no certificate of a peer is valid.
	Trust string
	// Revoked contains certificate revocation lists. It may be empty.
	Revoked string
}

// Config configures a [Store].
type Config struct {
	// Env provides the files and the clock. Nil means those of the operating system.
	Env *env.Env
	// Logger receives the results of reloads and the warnings before the certificate expires. Nil means no log.
	Logger *slog.Logger
	Files  Files
	Names  Names
	Rules  Rules

	// Listener is the name of the listener that uses the store. It is empty for the store of a command.
	Listener string
	// Node is set for the GRPC and RAFT listeners. The store's certificate must then be valid for this node.
	Node security.Node
	// ClientAuth applies to incoming connections. Empty means AuthRequired.
	ClientAuth ClientAuth
	// KafkaLogin lifts AuthRequired for clients that use Kafka's protocol, because they log in with SASL.
	KafkaLogin bool
	// AcceptPlain and DialPlain permit connections without TLS, while a running cluster changes to TLS.
	AcceptPlain, DialPlain bool

	// VersionMin and VersionMax limit the TLS version. Zero means 1.2 and the newest version.
	VersionMin, VersionMax uint16
	// CipherSuites are the cipher suites for TLS 1.2. Nil means Go's selection.
	CipherSuites []uint16
	// Protocols are the application protocols that the listener offers (ALPN, RFC 7301).
	Protocols []string

	// AllowSubjectChange and AllowNameChange permit a reload to change the certificate's subject, and to remove
	// subject alternative names.
	AllowSubjectChange, AllowNameChange bool
}
