package dev

import (
	"context"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/quorate/quorate/cmd/quorate/console"
	"github.com/quorate/quorate/cmd/quorate/node"
	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/cluster"
	"github.com/quorate/quorate/internal/cluster/runner"
	"github.com/quorate/quorate/internal/env"
)

const (
	faultBytesMax      = 16 << 10
	codeUnauthorized   = "CLUSTER_AUTHORIZATION_FAILED"
	codeInvalid        = "INVALID_REQUEST"
	codeNoFiles        = "RESOURCE_NOT_FOUND"
	usagePath          = "/usage/"
	faultHeaderTimeout = 5 * time.Second
	// roleWait is the time limit for finding the node that has a role.
	roleWait = 10 * time.Second
)

// endpoint is the content of the file by which commands find the supervisor of a cluster.
type endpoint struct {
	// Address is the address of the supervisor. Token authorizes requests.
	Address string `json:"address"`
	Token   string `json:"token"`
	// ClusterID, Kafka and Controllers are copied from cluster.json.
	ClusterID   string   `json:"clusterId"`
	Kafka       []string `json:"kafka"`
	Controllers []string `json:"controllers"`
	// SecureDir is the directory of the cluster if it is secure. It contains the credentials.
	SecureDir string `json:"secureDir,omitempty"`
}

// endpointFile returns the path of the file with the endpoint of a cluster. controller is the address of the cluster's
// first controller. The file is in a directory of the user, so that the commands find it without the directory of the
// cluster.
func endpointFile(controller string) (string, error) {
	dir := filepath.Join(os.TempDir(), fmt.Sprintf("quorate-%d", os.Getuid()))
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, os.ErrExist) {
		return "", err
	}
	info, err := os.Lstat(dir)
	if err != nil {
		return "", err
	}
	if stat, ok := info.Sys().(*syscall.Stat_t); !ok || !info.IsDir() || int(stat.Uid) != os.Getuid() || info.Mode().Perm() != 0o700 {
		return "", fmt.Errorf("%s must be a directory that only the current user can access; remove it", dir)
	}
	controller = strings.Replace(controller, "localhost:", host+":", 1)
	return filepath.Join(dir, "faults-"+strings.NewReplacer("/", "_", ":", "-").Replace(controller)+".json"), nil
}

// serveFaults starts the server for requests of quorate fault. The returned function stops it.
func (s *supervisor) serveFaults(listener net.Listener) (stop func(), err error) {
	e := endpoint{
		Address: s.faultAddress, Token: s.faultToken,
		ClusterID: s.cluster.ClusterID, Kafka: s.cluster.Kafka, Controllers: s.cluster.Controllers,
	}
	if s.cluster.Secure {
		e.SecureDir = s.dir
	}
	if s.access, _, err = e.access(s.env); err != nil {
		return nil, err
	}
	file, err := endpointFile(e.Controllers[0])
	if err == nil {
		var data []byte
		if data, err = json.Marshal(e); err == nil {
			err = env.WriteFileAtomic(s.env.FS, file, data, 0o600)
		}
	}
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	server := &http.Server{
		Handler: console.Guard(nil, s.faultHandler(ctx, e.Token)), ReadHeaderTimeout: faultHeaderTimeout,
		BaseContext: func(net.Listener) context.Context { return ctx },
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = server.Serve(listener) // returns when the server is closed
	}()
	return func() {
		cancel()
		s.endFaults()
		_ = server.Shutdown(context.Background()) // waits for the handlers, whose context has ended
		<-done
		_ = s.env.FS.Remove(file)
	}, nil
}

// faultHandler serves GET /faults, POST /faults and GET /usage/NODE. A fault is injected completely even if the client
// disconnects, unless ctx ends.
func (s *supervisor) faultHandler(ctx context.Context, token string) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+node.FaultsPath, func(w http.ResponseWriter, _ *http.Request) { answer(w, s.state(), nil) })
	mux.HandleFunc("GET "+usagePath+"{node}", func(w http.ResponseWriter, r *http.Request) {
		usage, err := s.usage(r.PathValue("node"))
		answer(w, usage, err)
	})
	mux.HandleFunc("POST "+node.FaultsPath, func(w http.ResponseWriter, r *http.Request) {
		var request FaultRequest
		body := json.NewDecoder(http.MaxBytesReader(w, r.Body, faultBytesMax))
		body.DisallowUnknownFields()
		if err := body.Decode(&request); err != nil {
			answer(w, nil, refuse(codeInvalid, "the request is not a fault in JSON: %v", err))
			return
		}
		result, err := s.inject(ctx, request)
		answer(w, result, err)
	})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if subtle.ConstantTimeCompare([]byte(r.Header.Get("Authorization")), []byte("Bearer "+token)) != 1 {
			answer(w, nil, refuse(codeUnauthorized, "the token is missing or wrong; quorate dev prints the current one"))
			return
		}
		mux.ServeHTTP(w, r)
	})
}

// answer writes a result or an error as JSON.
func answer(w http.ResponseWriter, result any, err error) {
	w.Header().Set("Content-Type", "application/json")
	if err != nil {
		refused := asFaultError(err)
		result = struct {
			Error *FaultError `json:"error"`
		}{refused}
		w.WriteHeader(map[bool]int{true: http.StatusUnauthorized, false: http.StatusBadRequest}[refused.Code == codeUnauthorized])
	}
	_ = json.NewEncoder(w).Encode(result) // the client may have disconnected
}

// asFaultError returns an error with the name of one of Kafka's error codes.
func asFaultError(err error) *FaultError {
	if r, ok := client.AsRefusal(err); ok {
		return &FaultError{Code: r.Code.KafkaName(), Message: r.Message}
	}
	if refused, ok := errors.AsType[*FaultError](err); ok {
		return refused
	}
	code := "UNKNOWN_SERVER_ERROR"
	switch r, refused := errors.AsType[*cluster.Refusal](err); {
	case refused && r.Reason == cluster.NotRunning:
		code = "BROKER_NOT_AVAILABLE"
	case refused:
		code = codeInvalid
	case errors.Is(err, runner.ErrNotJoined):
		code = "REQUEST_TIMED_OUT"
	}
	return &FaultError{Code: code, Message: err.Error()}
}
