package layering

import (
	"go/ast"
	"go/token"
	"maps"
	"strconv"
	"testing"
)

// mayReveal contains the files that may read the bytes of a secret, each with the reason.
var mayReveal = map[string]string{
	"internal/security/secret/secret.go": "compares secrets",
	"internal/client/scram.go":           "derives a salted password",
	"fsm/image/credentials.go":           "writes credentials to snapshots",
	"broker/sasl/credential.go":          "checks proofs",
	"broker/sasl/plain.go":               "checks passwords",
	"broker/sasl/scram.go":               "sends the salt and signs the response",
	"cmd/quorate/user_create.go":         "prints a generated password once",
	"cmd/quorate/inspect/kafka.go":       "logs in to brokers",
	"cmd/quorate/dev/access.go":          "passes the password to the Kafka client",
	"cmd/quorate/dev/client_files.go":    "writes the files for clients",
}

func TestCallersOfReveal(t *testing.T) {
	unused := maps.Clone(mayReveal)
	eachCall(t, func(f *sourceFile, name string, call *ast.CallExpr) {
		if name != "Reveal" {
			return
		}
		if delete(unused, f.path); mayReveal[f.path] == "" {
			t.Errorf("%s: reveals a secret; if the bytes cannot reach a log or an error, add the file to mayReveal", f.position(call.Pos()))
		}
	})
	for path := range unused {
		t.Errorf("%s reveals no secret; remove it from mayReveal", path)
	}
}

// The program creates files and directories only for its own user. They contain records, credentials and keys.
func TestFilesArePrivate(t *testing.T) {
	creates := map[string]bool{"OpenFile": true, "WriteFile": true, "WriteFileAtomic": true, "Mkdir": true, "MkdirAll": true, "MakeDir": true}
	eachCall(t, func(f *sourceFile, name string, call *ast.CallExpr) {
		if !creates[name] {
			return
		}
		if l, ok := call.Args[len(call.Args)-1].(*ast.BasicLit); ok && l.Kind == token.INT {
			if mode, _ := strconv.ParseUint(l.Value, 0, 32); mode&0o077 != 0 {
				t.Errorf("%s: mode %s gives access to other users; use 0o600 or 0o700", f.position(l.Pos()), l.Value)
			}
		}
	})
}

// eachCall calls found for each call of a method or of an imported function, outside of tests.
func eachCall(t *testing.T, found func(f *sourceFile, name string, call *ast.CallExpr)) {
	for _, f := range tree(t) {
		if f.test || f.generated || forTests(f.pkg) {
			continue
		}
		ast.Inspect(f.ast, func(n ast.Node) bool {
			if call, ok := n.(*ast.CallExpr); ok {
				if selector, ok := call.Fun.(*ast.SelectorExpr); ok {
					found(f, selector.Sel.Name, call)
				}
			}
			return true
		})
	}
}
