package sasl

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/base64"
	"fmt"
	"strings"
	"time"

	"github.com/quorate/quorate/fsm/image"
)

// scramMessageBytesMax limits a message of SCRAM. It is enough for two names of the largest length, fully escaped.
const scramMessageBytesMax = 2048

// scramExchange is a login with SCRAM (RFC 5802, RFC 7677, KIP-84).
type scramExchange struct {
	a         *Authenticator
	mechanism image.ScramMechanism

	// The first step sets the other fields.
	credential         credential
	header, authzid    string
	clientNonce, nonce string // nonce is clientNonce followed by the server's part
	transcript         string // the first message without its header, and the reply
}

func (e *scramExchange) Step(_ context.Context, im *image.Image, message string) (string, *Session, *Failure) {
	switch {
	case len(message) > scramMessageBytesMax:
		return "", nil, e.credential.failure(fmt.Sprintf("the message has %d bytes, limit %d", len(message), scramMessageBytesMax))
	case strings.Contains(message, ",m="):
		return "", nil, e.credential.failure("the client requires an extension")
	case e.nonce == "":
		reply, f := e.first(im, message)
		return reply, nil, f
	}
	return e.final(im, message)
}

// first answers the message HEADER n=USER,r=NONCE[,EXTENSIONS].
func (e *scramExchange) first(im *image.Image, message string) (string, *Failure) {
	authzid, bare, ok := cutHeader(message)
	fields := strings.SplitN(bare, ",", 3)
	if !ok || len(fields) < 2 {
		return "", &Failure{Reason: "the first message is malformed or requires channel binding"}
	}
	user, hasUser := parseName(fields[0], "n=")
	nonce, hasNonce := strings.CutPrefix(fields[1], "r=")
	if !hasUser || !hasNonce || nonce == "" {
		return "", &Failure{Reason: "the first message has no valid user name or nonce"}
	}
	e.credential = findCredential(im, user, e.mechanism)
	e.header, e.authzid = strings.TrimSuffix(message, bare), authzid
	e.clientNonce, e.nonce = nonce, nonce+rand.Text()
	reply := fmt.Sprintf("r=%s,s=%s,i=%d", e.nonce, base64.StdEncoding.EncodeToString(e.credential.Salt.Reveal()), e.credential.Iterations)
	e.transcript = bare + "," + reply
	return reply, nil
}

// final answers the message c=HEADER,r=NONCE[,EXTENSIONS],p=PROOF.
func (e *scramExchange) final(im *image.Image, message string) (string, *Session, *Failure) {
	c := e.credential
	signed, encodedProof, _ := strings.Cut(message, ",p=")
	proof, err := base64.StdEncoding.DecodeString(encodedProof)
	transcript := e.transcript + "," + signed
	signature := c.sign(c.StoredKey.Reveal(), transcript)
	fields := strings.SplitN(signed, ",", 3)
	switch {
	case err != nil || len(proof) != len(signature) || len(fields) < 2:
		return "", nil, c.failure("the final message is malformed")
	case fields[0] != "c="+base64.StdEncoding.EncodeToString([]byte(e.header)):
		return "", nil, c.failure("the final message does not repeat the header")
	case fields[1] != "r="+e.nonce && fields[1] != "r="+e.clientNonce+e.nonce:
		// librdkafka before 2.6.1 sends its own part twice. Both forms contain the server's part, which prevents replays.
		return "", nil, c.failure("the final message does not repeat the nonce")
	}
	clientKey := make([]byte, len(proof))
	subtle.XORBytes(clientKey, proof, signature)
	if f := c.check(clientKey); f != nil {
		return "", nil, f
	}
	if c.isWithdrawn(im) {
		return "", nil, c.failure("the credential was withdrawn during the login")
	}
	s, f := e.a.newSession(c.User, e.authzid, time.Time{}, c.isWithdrawn)
	if f != nil {
		return "", nil, f
	}
	return "v=" + base64.StdEncoding.EncodeToString(c.sign(c.ServerKey.Reveal(), transcript)), s, nil
}
