// Package secret holds passwords, tokens and keys in a type that cannot be printed.
//
// # Purpose
//
// A log line, an error or a panic can print any struct. A secret in such a struct must stay hidden.
//
// # Usage
//
// Wrap a secret with [New] where it enters the program, and call [Secret.Reveal] only where its bytes are used.
// A test in test/layering lists the files that may call Reveal.
//
// # Guarantees
//
// Packages fmt, log/slog and encoding/json never write the bytes of a Secret, even if it is an unexported field.
//
// # Goroutines
//
// None. A Secret is immutable and safe for concurrent use.
package secret
