package controller

import (
	"cmp"
	"crypto/hmac"
	"slices"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/secret"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// Limits of users and their salts.
const (
	usersMax     = 50_000
	saltBytesMin = 8
	saltBytesMax = 256
)

// AlterUserScramCredentials sets and deletes SCRAM credentials in one atomic decision (KIP-554). The records contain the
// stored key and the server key. They never contain the salted password, which is sufficient to log in. A credential
// that does not change is not written again. The cluster secret is written before the first credential of a cluster.
//
// Errors for one user:
//
//	DUPLICATE_RESOURCE          the user occurs twice in the request, or a mechanism twice for the user; or the user
//	                            must be new and has other credentials
//	UNACCEPTABLE_CREDENTIAL     the name, the iteration count, or the length of the salt or salted password is invalid
//	UNSUPPORTED_SASL_MECHANISM  the mechanism is unknown
//	RESOURCE_NOT_FOUND          the credential or the user to delete does not exist
//
// Errors for the whole request:
//
//	UNSUPPORTED_VERSION         metadata.version is below 2
//	POLICY_VIOLATION            more records or bytes than one batch may have; too many users in the cluster
func AlterUserScramCredentials(v View, req *controllerpb.AlterUserScramCredentialsRequest) (Decision[*controllerpb.AlterUserScramCredentialsResponse], error) {
	var none Decision[*controllerpb.AlterUserScramCredentialsResponse]
	if err := checkSecurityRequest(v, len(req.GetUsers())); err != nil {
		return none, err
	}
	copies := map[string]int{}
	for _, u := range req.GetUsers() {
		copies[u.GetUser()]++
	}
	resp := &controllerpb.AlterUserScramCredentialsResponse{}
	var records []*metadatapb.Record
	users := v.Image.UserCount()
	for _, u := range req.GetUsers() {
		var written []*metadatapb.Record
		err := checkUserChange(u, copies[u.GetUser()])
		if err == nil {
			written, err = changeUser(v.Image, u)
		}
		if len(written) > 0 && !v.Image.HasUser(u.GetUser()) {
			users++
		}
		records = append(records, written...)
		resp.Results = append(resp.Results, &controllerpb.ItemResult{Error: err})
	}
	if err := checkCount("users", users, cmp.Or(v.Limits.UsersMax, usersMax)); err != nil {
		return none, err
	}
	if len(records) > 0 && v.Image.ClusterSecret().IsZero() {
		records = slices.Insert(records, 0, &metadatapb.Record{Kind: &metadatapb.Record_ClusterSecret{ClusterSecret: &metadatapb.ClusterSecret{Secret: v.NewSecret()}}})
	}
	return securityDecision(v, resp, records, req.GetValidateOnly(), &resp.Records)
}

// checkUserChange does the checks that do not depend on the image. copies is how often the request contains the user.
func checkUserChange(u *controllerpb.UserChange, copies int) *controllerpb.Error {
	principal := security.UserPrefix + u.GetUser()
	switch err := security.CheckPrincipal(principal); {
	case err != nil:
		return controllerpb.NewError(codeUnacceptableCredential, "%v", err)
	case principal == security.Anonymous:
		return controllerpb.NewError(codeUnacceptableCredential, "the user name %s is reserved for clients without authentication: choose another one", u.GetUser())
	case copies > 1:
		return controllerpb.NewError(codeDuplicateResource, "user %q occurs %d times in the request: send one request for each change", u.GetUser(), copies)
	}
	mechanisms := slices.Clone(u.GetDeletions())
	for _, p := range u.GetPasswords() {
		mechanisms = append(mechanisms, p.GetMechanism())
	}
	for i, m := range mechanisms {
		if image.ScramMechanism(m).Hash() == 0 {
			return controllerpb.NewError(codeUnsupportedSaslMechanism, "mechanism %d is unknown: use SCRAM-SHA-256 (1) or SCRAM-SHA-512 (2)", m)
		}
		if slices.Contains(mechanisms[:i], m) {
			return controllerpb.NewError(codeDuplicateResource, "%v occurs twice for user %q: name it once", image.ScramMechanism(m), u.GetUser())
		}
	}
	for _, p := range u.GetPasswords() {
		switch m := image.ScramMechanism(p.GetMechanism()); {
		case p.GetIterations() < image.ScramIterationsMin || p.GetIterations() > image.ScramIterationsMax:
			return controllerpb.NewError(codeUnacceptableCredential, "the iteration count is %d: use %d to %d", p.GetIterations(), image.ScramIterationsMin, image.ScramIterationsMax)
		case len(p.GetSalt()) < saltBytesMin || len(p.GetSalt()) > saltBytesMax:
			return controllerpb.NewError(codeUnacceptableCredential, "the salt has %d bytes: use %d to %d", len(p.GetSalt()), saltBytesMin, saltBytesMax)
		case len(p.GetSaltedPassword()) != m.Hash().Size():
			return controllerpb.NewError(codeUnacceptableCredential, "the salted password has %d bytes, but %v needs %d: derive it with PBKDF2", len(p.GetSaltedPassword()), m, m.Hash().Size())
		}
	}
	return nil
}

// changeUser returns the records for a change that has passed checkUserChange.
func changeUser(im *image.Image, u *controllerpb.UserChange) ([]*metadatapb.Record, *controllerpb.Error) {
	var records []*metadatapb.Record
	for _, m := range image.ScramMechanisms() {
		number := metadatapb.ScramMechanism(m)
		old, exists := im.ScramCredential(u.GetUser(), m)
		i := slices.IndexFunc(u.GetPasswords(), func(p *controllerpb.ScramPassword) bool { return p.GetMechanism() == number })
		switch deleted := slices.Contains(u.GetDeletions(), number); {
		case i >= 0:
			if c := deriveCredential(u.GetUser(), u.GetPasswords()[i]); !c.Equal(old) {
				records = append(records, &metadatapb.Record{Kind: &metadatapb.Record_ScramCredential{ScramCredential: c.Record()}})
			}
		case exists && (deleted || u.GetReplace()):
			removal := &metadatapb.RemoveScramCredential{User: u.GetUser(), Mechanism: number}
			records = append(records, &metadatapb.Record{Kind: &metadatapb.Record_RemoveScramCredential{RemoveScramCredential: removal}})
		case deleted:
			return nil, controllerpb.NewError(codeResourceNotFound, "user %q has no credential for %v: `quorate user list` shows all", u.GetUser(), m)
		}
	}
	switch exists := im.HasUser(u.GetUser()); {
	case !exists && len(records) == 0:
		return nil, controllerpb.NewError(codeResourceNotFound, "no user has the name %q: `quorate user list` shows all", u.GetUser())
	case exists && len(records) > 0 && u.GetMustBeNew(): // a repeated request has no records
		return nil, controllerpb.NewError(codeDuplicateResource, "user %q already exists: `quorate user create --replace` sets a new password", u.GetUser())
	}
	return records, nil
}

// deriveCredential computes the stored key and the server key (RFC 5802, section 3).
func deriveCredential(user string, p *controllerpb.ScramPassword) image.ScramCredential {
	m := image.ScramMechanism(p.GetMechanism())
	key := func(name string) []byte {
		mac := hmac.New(m.Hash().New, p.GetSaltedPassword())
		mac.Write([]byte(name))
		return mac.Sum(nil)
	}
	stored := m.Hash().New()
	stored.Write(key("Client Key"))
	return image.ScramCredential{
		User: user, Mechanism: m, Iterations: p.GetIterations(),
		Salt: secret.New(p.GetSalt()), StoredKey: secret.New(stored.Sum(nil)), ServerKey: secret.New(key("Server Key")),
	}
}
