package raftnode

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// Every Raft connection starts with a handshake, inside TLS if TLS is configured. The dialer sends a hello:
//
//	"QRT3" | u8 purpose | i32 lineage | incarnation | u8 length, cluster id | u8 length, sender's server id | u8 length, addressed server id
//
// The listener sends an answer:
//
//	u8 verdict | i32 lineage | incarnation | u8 length, its own server id
//
// If the verdict is "accepted" (0) and the purpose is speakRaft, the raft library's messages follow. Otherwise the
// listener closes the connection. Numbers are big-endian. Each string in a hello has at most 255 bytes, so a peer that
// is not accepted cannot use much of the listener's memory.
//
// A lineage is the history of the log since an offline recovery. The hello contains the lineage of the dialer's log.
// The answer contains the newest lineage that the listener has learned of. The lineage is [NoLineage] if the log is
// empty, and in the answer to a dialer of another cluster.
//
// An incarnation is the 16-byte id of one start of a server. Each server stores its incarnations in its directory and
// registers them in the metadata log.
//
// A hello and an answer contain an incarnation of their receiver, not of their sender. It comes from the receiver's
// newest registration in the sender's metadata log. If the receiver's directory does not contain this incarnation, the
// directory is empty or an older copy. If the sender's log has no registration of the receiver, the message contains
// zeros, and the receiver does not check its directory.
//
// A listener changes no state because of a hello, since any program can send one. A dialer trusts the answer, because
// it has taken the address from its own Raft configuration.
const handshakeMagic = "QRT3"

// purpose is the purpose of a connection.
type purpose uint8

const (
	speakRaft purpose = iota // the library's messages follow
	askOnly                  // only the verdict is needed
)

// verdict is the result of a handshake: accepted, or the reason for the refusal. String returns its label in
// [Metrics].Handshakes.
type verdict uint8

const (
	accepted         verdict = iota
	wrongCluster             // another cluster id
	wrongDirectory           // the hello is addressed to this node id, but to another directory id
	wrongNode                // another node's id
	ownID                    // the sender has this server's id
	malformed                // not a handshake
	tooSlow                  // not complete within the time limit
	tooMany                  // closed because of newer connections
	removedSender            // the sender was removed from the quorum
	olderSender              // the sender's log is of an older lineage
	superseded               // the listener has left the quorum, or the sender's log is of a newer lineage
	staleListener            // the listener's directory lacks the incarnation in the hello
	unknownSender            // the sender is not a member of the quorum
	wrongCertificate         // the TLS handshake failed, or the certificate is not the sender's; never sent
	verdicts                 // the number of verdicts of a listener
	staleSender              // only at the dialer: its own directory lacks the incarnation in the listener's answer
)

var verdictNames = [verdicts]string{
	"accepted", ReasonWrongCluster, "wrong_directory", "wrong_node", "own_id", "malformed", "too_slow", "too_many", "removed",
	"older_lineage", ReasonSuperseded, ReasonStale, "unknown_sender", "wrong_certificate",
}

func (v verdict) String() string {
	if v == staleSender {
		return ReasonStale
	}
	if v >= verdicts {
		return fmt.Sprintf("verdict %d", uint8(v))
	}
	return verdictNames[v]
}

// hello is the message with which the dialer starts the handshake.
type hello struct {
	purpose   purpose
	lineage   int32
	known     Incarnation // the listener's incarnation, from its newest registration in the dialer's log
	clusterID string
	from, to  string // server ids, which the listener parses when it needs them
}

// answer is the listener's response to a hello.
type answer struct {
	verdict  verdict
	lineage  int32
	known    Incarnation // the dialer's incarnation, from its newest registration in the listener's log
	listener string      // the listener's server id
}

var errMalformed = errors.New("raftnode: not a raft handshake")

func (h hello) encode() ([]byte, error) {
	out := append([]byte(handshakeMagic), byte(h.purpose))
	out = binary.BigEndian.AppendUint32(out, uint32(h.lineage))
	out = append(out, h.known[:]...)
	for _, s := range []string{h.clusterID, h.from, h.to} {
		if len(s) > 255 {
			return nil, fmt.Errorf("raftnode: handshake field of %d bytes, limit 255", len(s))
		}
		out = append(out, byte(len(s)))
		out = append(out, s...)
	}
	return out, nil
}

func readHello(r io.Reader) (h hello, err error) {
	var magic [len(handshakeMagic)]byte
	if _, err := io.ReadFull(r, magic[:]); err != nil {
		return h, err
	}
	if string(magic[:]) != handshakeMagic {
		return h, errMalformed
	}
	var fixed [5]byte
	if _, err := io.ReadFull(r, fixed[:]); err != nil {
		return h, err
	}
	h.purpose, h.lineage = purpose(fixed[0]), int32(binary.BigEndian.Uint32(fixed[1:]))
	if h.purpose > askOnly || h.lineage < NoLineage {
		return h, errMalformed
	}
	if _, err := io.ReadFull(r, h.known[:]); err != nil {
		return h, err
	}
	for _, field := range []*string{&h.clusterID, &h.from, &h.to} {
		if *field, err = readShort(r); err != nil {
			return h, err
		}
	}
	return h, nil
}

func (a answer) encode() []byte {
	out := binary.BigEndian.AppendUint32([]byte{byte(a.verdict)}, uint32(a.lineage))
	out = append(out, a.known[:]...)
	return append(append(out, byte(len(a.listener))), a.listener...)
}

func readAnswer(r io.Reader) (a answer, err error) {
	var fixed [5]byte
	if _, err := io.ReadFull(r, fixed[:]); err != nil {
		return a, err
	}
	a.verdict, a.lineage = verdict(fixed[0]), int32(binary.BigEndian.Uint32(fixed[1:]))
	if _, err := io.ReadFull(r, a.known[:]); err != nil {
		return a, err
	}
	a.listener, err = readShort(r)
	return a, err
}

func readShort(r io.Reader) (string, error) {
	var n [1]byte
	if _, err := io.ReadFull(r, n[:]); err != nil {
		return "", err
	}
	b := make([]byte, n[0])
	_, err := io.ReadFull(r, b)
	return string(b), err
}

// judge compares the cluster id and the server ids in a hello with those of this server, and returns the verdict. If a
// server id in the hello is invalid, judge returns the constant malformed.
func judge(h hello, clusterID string, own ServerID) verdict {
	from, err := ParseServerID(h.from)
	if err != nil {
		return malformed
	}
	to, err := ParseServerID(h.to)
	if err != nil {
		return malformed
	}
	switch {
	case h.clusterID != clusterID:
		return wrongCluster
	case to.NodeID != own.NodeID:
		return wrongNode
	case to != own:
		return wrongDirectory
	case from == own:
		return ownID
	}
	return accepted
}

// judgeLineage compares the lineage in a hello with own. A lineage is the history of the log since an offline recovery.
// The hello contains the lineage of the dialer's log, and own is the newest lineage that this server has learned of.
//
// The dialer is accepted if the lineages are equal, or if one of them is [NoLineage]. If the dialer's lineage is older,
// judgeLineage returns olderSender. If the dialer's lineage is newer, it returns superseded.
func judgeLineage(h hello, own int32) verdict {
	switch {
	case h.lineage == NoLineage || own == NoLineage || h.lineage == own:
		return accepted
	case h.lineage < own:
		return olderSender
	}
	return superseded
}
