// Package sasltest provides credentials, SCRAM messages and an identity provider for tests of logins.
//
// # Purpose
//
// Tests need messages and tokens that no correct client would send.
//
// # Usage
//
//	record := sasltest.NewUser("alice", image.ScramSHA512, "password").Record()
//	provider := sasltest.NewProvider(t)
//	cfg.Tokens = provider.Config()
//	message := sasltest.Bearer("", provider.Token(t, sasltest.Claims("alice", time.Hour)))
//
// # Guarantees
//
// The provider uses no network, so it works in virtual time.
//
// # Goroutines
//
// The package starts none. A [Provider] may be used by several goroutines.
package sasltest
