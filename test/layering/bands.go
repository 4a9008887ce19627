package layering

import "strings"

// module is the path of this module with a slash at the end. The import paths of its packages start with it.
const module = "github.com/quorate/quorate/"

// column is the part of the program to which a package belongs: the controllers, the brokers, or both.
type column int

const (
	both    column = iota // used by controllers and brokers
	quorum                // used only by controllers
	brokers               // used only by brokers
)

// band is the position of a package in the layers of the program. A package may import only packages with a lower
// level. If the importing package has a level below 50, the imported package must also have the same column or be
// shared by controllers and brokers.
type band struct {
	path   string // path of a package; with a slash at the end, it matches all packages below this path
	level  int
	column column
}

// bands contains the position of every package outside test/. If several paths match a package, the longest one
// applies. The tens digit of a level is the layer. The last digit orders the packages within the layer.
var bands = []band{
	{"cmd/quorate", 59, both},
	{"cmd/quorate/dev", 55, both},
	{"cmd/quorate/node", 54, both},
	{".", 53, both},
	{"cmd/quorate/console", 52, both},
	{"internal/migrate", 54, both},
	{"internal/node", 52, both},
	{"cmd/quorate/inspect", 50, both},
	{"internal/kafkaquorum", 51, both},
	{"internal/kafkabrokers", 50, both},
	{"quorum", 49, quorum},
	{"quorum/recovery", 45, quorum},
	{"quorum/eventloop", 42, quorum},
	{"quorum/membership", 44, quorum},
	{"quorum/metadatastream", 42, quorum},
	{"quorum/raftnode/simstorage", 41, quorum},
	{"quorum/", 40, quorum},
	{"broker", 49, brokers},
	{"broker/kafka", 46, brokers},
	{"broker/replica", 44, brokers},
	{"broker/replicas", 48, brokers},
	{"broker/transactions", 47, brokers},
	{"internal/forward", 47, brokers},
	{"broker/coordinator", 45, brokers},
	{"broker/coordinator/group", 22, brokers},
	{"broker/coordinator/transaction", 22, brokers},
	{"broker/coordinator/assignor", 20, brokers},
	{"broker/coordinator/machine", 20, brokers},
	{"broker/member", 48, brokers},
	{"internal/engine", 43, brokers},
	{"broker/lifecycle", 42, brokers},
	{"broker/metadata", 42, brokers},
	{"broker/metadata/metadatatest", 41, brokers},
	{"broker/sasl/sasltest", 41, brokers},
	{"broker/", 40, brokers},
	{"fsm", 35, quorum},
	{"alterpartition", 35, brokers},
	{"broker/recordbatch", 20, both},
	{"internal/kraft", 25, both},
	{"internal/security/gate", 32, both},
	{"internal/client", 30, both},
	{"internal/reader", 31, both},
	{"quorum/client", 31, both},
	{"quorum/reader", 32, both},
	{"quorum/env", 2, both},
	{"quorum/controller", 20, quorum},
	{"broker/partition", 20, brokers},
	{"internal/connlimit", 14, both},
	{"internal/security", 13, both},
	{"fsm/snapshot", 15, both},
	{"quorum/security", 17, both},
	{"internal/security/certs", 16, both},
	{"internal/datadir", 12, both},
	{"internal/protocol", 12, both},
	{"internal/logend", 12, both},
	{"internal/stopkind", 12, brokers},
	{"fsm/image", 10, both},
	{"fsm/record", 5, both},
	{"internal/security/acl", 4, both},
	{"internal/settings", 2, both},
	{"internal/panics", 4, both},
	{"internal/loglimit", 3, both},
	{"internal/bufferpool", 0, both},
	{"internal/diskreserve", 3, both},
	{"internal/cluster/runner", 53, both},
	{"internal/cluster", 46, both},
	{"internal/chaos", 45, both},
	{"internal/chaos/invariant", 12, both},
	{"internal/env/faultenv", 2, both},
	{"internal/env", 1, both},
	{"internal/security/secret", 0, both},
	{"proto/broker/v1", 2, both},
	{"proto/controller/v1", 1, both},
	{"proto/metadata/v1", 0, both},
}

// bandOf returns the entry of bands for a package. pkg is the path relative to the module.
func bandOf(pkg string) (band, bool) {
	best, found := band{}, false
	for _, b := range bands {
		match := pkg == b.path || strings.HasSuffix(b.path, "/") && strings.HasPrefix(pkg, b.path)
		if match && (!found || len(b.path) > len(best.path)) {
			best, found = b, true
		}
	}
	return best, found
}

// mayImport reports whether a package in the band from may import a package in the band to.
func mayImport(from, to band) bool {
	if from.column != both && to.column != both && from.column != to.column {
		return false
	}
	if from.column == both && from.level < 50 && to.column != both {
		return false // packages for controllers and brokers must not depend on packages for only one of them
	}
	return to.level < from.level
}

// homes maps each restricted external module to the packages that may import it. Packages in their subdirectories may
// import it too.
var homes = map[string][]string{
	"github.com/hashicorp/raft":         {"quorum", "fsm"},
	"github.com/hashicorp/raft-boltdb":  {"quorum"},
	"go.etcd.io/bbolt":                  {"quorum"},
	"github.com/spf13/cobra":            {"cmd/quorate"},
	"github.com/anishathalye/porcupine": {"internal/chaos"},
	"github.com/magiconair/properties":  {"internal/node", "internal/datadir"},
	// The commands for groups and transactions are clients of the brokers, because the controllers do not store these.
	// Package chaos checks clusters as a client.
	"github.com/twmb/franz-go": {"broker", "proto/controller/v1", "cmd/quorate", "internal/chaos", "internal/kafkabrokers"},
}

// purePackages must not read the clock, start goroutines, or use files and sockets. Their results depend only on their
// arguments.
var purePackages = []string{"fsm/record", "fsm/image", "quorum/controller", "broker/partition", "internal/settings", "internal/security/acl", "internal/cluster",
	"broker/coordinator/machine", "broker/coordinator/group", "broker/coordinator/transaction", "broker/coordinator/assignor", "internal/kraft"}

// impureImports contains the packages that pure packages must not import.
var impureImports = map[string]bool{
	"sync": true, "sync/atomic": true, "context": true, "os": true, "net": true, "log": true, "log/slog": true,
	"math/rand": true, "crypto/rand": true, "syscall": true, "os/exec": true, "net/http": true,
	module + "internal/env": true, "google.golang.org/grpc": true,
}

// clockReads contains the functions of package time that read the clock or create a timer. Pure packages must not use
// them.
var clockReads = map[string]bool{
	"Now": true, "Since": true, "Until": true, "Sleep": true, "After": true, "AfterFunc": true,
	"NewTimer": true, "NewTicker": true, "Tick": true,
}

// randomSources contains the names in math/rand/v2 that pure packages may use. The other functions of that package use
// the global random source.
var randomSources = map[string]bool{
	"New": true, "NewPCG": true, "NewChaCha8": true, "NewZipf": true,
	"Rand": true, "Source": true, "PCG": true, "ChaCha8": true,
}

// outside lists functions of the standard library for time, network and files. Its keys are package names. Most
// packages must not call these functions, but use package internal/env instead. The variable freeOfEnv contains the
// exceptions.
var outside = map[string]map[string]bool{
	"time": {"Now": true, "Since": true, "Until": true},
	"net":  {"Listen": true, "ListenTCP": true, "ListenConfig": true, "Dial": true, "DialTimeout": true, "DialTCP": true, "Dialer": true},
	"os": {
		"Open": true, "OpenFile": true, "Create": true, "CreateTemp": true, "MkdirTemp": true, "ReadFile": true, "WriteFile": true,
		"ReadDir": true, "Remove": true, "RemoveAll": true, "Rename": true, "Mkdir": true, "MkdirAll": true, "Stat": true,
		"Lstat": true, "Truncate": true, "Link": true, "Symlink": true,
	},
}

// freeOfEnv contains the packages that may call the functions listed in the variable outside. These packages are the
// environment package itself, the commands, and the packages that run or check clusters from outside.
var freeOfEnv = map[string]bool{"internal/env": true, "internal/env/faultenv": true, "cmd/quorate": true, "cmd/quorate/dev": true,
	"internal/chaos": true}
