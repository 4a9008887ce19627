package node

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/quorate/quorate/cmd/quorate/console"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/chaos"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/env/faultenv"
	"github.com/quorate/quorate/quorum/raftnode"
)

// FaultsPath is the path on the HTTP listener at which a node forwards requests for faults to its supervisor. Requests
// need the header "Authorization: Bearer TOKEN", or the token in [console.TokenHeader].
// `quorate dev --faults` prints the address of the web console with the
// token: http://ADDRESS/#token=TOKEN.
const FaultsPath = console.FaultsPath

// ClientsHost is the name of the Kafka clients in the rules for connections.
const ClientsHost = "clients"

// FaultRules are the faults inside a node. The supervisor sends them as JSON over the descriptor that [ParentVariable]
// names: before the node starts, and again after each change. The node answers each message with a [FaultAnswer].
type FaultRules struct {
	// Sequence is the number of this message.
	Sequence int `json:"sequence"`
	// Supervisor is the address to which the node forwards requests for [FaultsPath].
	Supervisor string `json:"supervisor"`
	// Nodes contains the names of all nodes by the addresses of their listeners. Host is the name of this node.
	Nodes map[string]string `json:"nodes"`
	Host  string            `json:"host"`
	// Links are the rules for connections.
	Links []faultenv.LinkRule `json:"links"`
	// DiskDelay is added to each write and sync. With DiskFull, each write fails, because no space is left.
	DiskDelay time.Duration `json:"diskDelay,omitempty"`
	DiskFull  bool          `json:"diskFull,omitempty"`
	// PageCache is the directory in which the node records its unsynced changes below DataDir, so that the supervisor can
	// discard them. Only the first rules set it. Empty means no records.
	DataDir   string `json:"dataDir,omitempty"`
	PageCache string `json:"pageCache,omitempty"`
	// Measure requests the usage of the node in the answer.
	Measure bool `json:"measure,omitempty"`
}

// FaultAnswer reports that the rules with the same number are in effect.
type FaultAnswer struct {
	Sequence int `json:"sequence"`
	// Usage is nil if it was not requested or could not be measured.
	Usage *chaos.Usage `json:"usage,omitempty"`
}

// faultHooks inject faults into a node. They exist only in a node whose supervisor has passed a socket instead of a
// pipe. Without them, nothing is added to the node's network and files.
type faultHooks struct {
	supervisor *json.Decoder
	answers    *json.Encoder
	first      FaultRules // the rules at the start
	network    *faultenv.Network
	calls      *faultenv.Faults
	files      *faultenv.FS
	disk       atomic.Pointer[FaultRules] // the current rules, for the stores of Raft
	remove     []func()                   // remove the current rules from calls
}

// isSocket reports whether a descriptor is a socket.
func isSocket(fd int) bool {
	var stat syscall.Stat_t
	return syscall.Fstat(fd, &stat) == nil && stat.Mode&syscall.S_IFMT == syscall.S_IFSOCK
}

// newFaultHooks reads the first rules from the supervisor and applies them.
func newFaultHooks(supervisor *os.File, files env.FS) (*faultHooks, error) {
	h := &faultHooks{
		supervisor: json.NewDecoder(supervisor), answers: json.NewEncoder(supervisor),
		network: faultenv.NewNetwork(), calls: faultenv.NewFaults(),
	}
	if err := h.supervisor.Decode(&h.first); err != nil {
		return nil, fmt.Errorf("%s: read the faults of the supervisor: %w", ParentVariable, err)
	}
	if h.first.PageCache != "" {
		files = faultenv.NewPageCache(files, h.first.DataDir, h.first.PageCache)
	}
	h.files = faultenv.NewFS(files, h.calls)
	h.apply(h.first)
	return h, nil
}

// serve answers the first rules. Then it reads and applies further rules until the connection ends.
func (h *faultHooks) serve() error {
	for r := h.first; ; {
		answer := FaultAnswer{Sequence: r.Sequence}
		if r.Measure {
			if u, err := usage(h.files); err == nil {
				answer.Usage = &u
			}
		}
		if err := h.answers.Encode(answer); err != nil {
			return err
		}
		r = FaultRules{}
		if err := h.supervisor.Decode(&r); err != nil {
			return err
		}
		h.apply(r)
	}
}

// environment returns e with the faults.
func (h *faultHooks) environment(e *env.Env, c *Config) *env.Env {
	faulty := *e
	faulty.FS = h.files
	faulty.Network = &faultenv.Overlay{
		Rules: h.network, Inner: e.Network, Host: h.first.Host,
		Peer: func(address string) string { return h.first.Nodes[address] },
		Clients: func(address string) string {
			for _, l := range c.Listeners {
				if Address(l) == address && !image.IsClientListener(l.Name) {
					return "" // other nodes apply the rules when they connect
				}
			}
			return ClientsHost
		},
	}
	return &faulty
}

// apply replaces the rules.
func (h *faultHooks) apply(r FaultRules) {
	h.network.SetRules(r.Links)
	h.disk.Store(&r)
	for _, remove := range h.remove {
		remove()
	}
	h.remove = nil
	if r.DiskDelay > 0 {
		for _, kind := range []string{"write", "sync*"} {
			h.remove = append(h.remove, h.calls.Add(faultenv.Rule{Kind: kind, Delay: r.DiskDelay}))
		}
	}
	if r.DiskFull {
		h.files.SetSpace(0)
	} else {
		h.files.Free()
	}
}

// storeWrites are the operations on the stores of Raft that write to the disk.
var storeWrites = []raftnode.StoreCall{
	raftnode.CallStoreLogs, raftnode.CallDeleteRange, raftnode.CallStableSet, raftnode.CallStableVote,
	raftnode.CallSnapshotCreate, raftnode.CallSnapshotWrite, raftnode.CallSnapshotClose,
}

// storeFault is called before each operation on the stores of Raft, which do not use the environment.
func (h *faultHooks) storeFault(call raftnode.StoreCall) error {
	r := h.disk.Load()
	if !slices.Contains(storeWrites, call) {
		return nil
	}
	if r.DiskDelay > 0 {
		<-time.After(r.DiskDelay)
	}
	if r.DiskFull {
		return env.ErrNoSpace
	}
	return nil
}

// forward returns a handler that forwards requests to the supervisor, which checks their token.
func (h *faultHooks) forward() http.Handler {
	return &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(&url.URL{Scheme: "http", Host: h.first.Supervisor})
			r.Out.Header.Del("Origin") // it is the address of this node, not of the supervisor
			if token := r.In.Header.Get(console.TokenHeader); token != "" {
				r.Out.Header.Set("Authorization", "Bearer "+token)
			}
		},
		ModifyResponse: func(r *http.Response) error {
			r.Header = http.Header{"Content-Type": r.Header["Content-Type"]} // this node adds its own headers
			return nil
		},
	}
}
