package dev

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"

	"github.com/quorate/quorate/cmd/quorate/inspect"
	"github.com/quorate/quorate/cmd/quorate/node"
	"github.com/quorate/quorate/internal/chaos"
	"github.com/quorate/quorate/internal/env"
)

// Faults injects faults into a cluster of `quorate dev --faults`. It implements [chaos.Cluster].
type Faults struct {
	endpoint endpoint
	access   chaos.Access
	login    inspect.Login
	client   *http.Client
}

var _ chaos.Cluster = (*Faults)(nil)

// Connect finds the supervisor of the cluster with these controllers. It must run on the same machine, as the same
// user, and with the option [Options.Faults].
func Connect(e *env.Env, controllers []string) (*Faults, error) {
	for _, address := range controllers {
		file, err := endpointFile(address)
		if err != nil {
			return nil, err
		}
		data, err := env.ReadFile(e.FS, file)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		f := &Faults{}
		if err == nil {
			err = json.Unmarshal(data, &f.endpoint)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		if f.access, f.login, err = f.endpoint.access(e); err != nil {
			return nil, err
		}
		f.client = &http.Client{Transport: &http.Transport{
			DialContext: func(ctx context.Context, _, address string) (net.Conn, error) { return e.Network.Dial(ctx, address) },
			// An idle connection would keep a goroutine, and the caller does not close Faults.
			DisableKeepAlives: true,
		}}
		return f, nil
	}
	return nil, noFaults(controllers)
}

func noFaults(controllers []string) error {
	return refuse("UNSUPPORTED_VERSION", "the cluster with the controllers %v does not accept faults; start it on this machine with: quorate dev --faults", controllers)
}

// Access implements [chaos.Cluster].
func (f *Faults) Access() chaos.Access { return f.access }

// Variables returns the environment variables with which a program logs in to a secure cluster as [Admin]. It returns none
// for other clusters.
func (f *Faults) Variables() []string {
	if f.endpoint.SecureDir == "" {
		return nil
	}
	return variables(f.endpoint.SecureDir, &Cluster{Kafka: f.access.Kafka, Controllers: f.access.Controllers}, f.login)
}

// Nodes implements [chaos.Cluster].
func (f *Faults) Nodes(ctx context.Context) ([]chaos.Node, error) {
	state, err := f.State(ctx)
	return state.Nodes, err
}

// Inject implements [chaos.Cluster].
func (f *Faults) Inject(ctx context.Context, fault chaos.Fault) error {
	_, err := f.Request(ctx, FaultRequest{Fault: fault})
	return err
}

// Request injects a fault. A refusal is a [FaultError].
func (f *Faults) Request(ctx context.Context, r FaultRequest) (result FaultResult, err error) {
	err = f.do(ctx, http.MethodPost, node.FaultsPath, r, &result)
	return result, err
}

// State returns the nodes of the cluster and the faults that are in effect.
func (f *Faults) State(ctx context.Context) (state FaultState, err error) {
	err = f.do(ctx, http.MethodGet, node.FaultsPath, nil, &state)
	return state, err
}

// Usage returns the resources that the process of a node uses.
func (f *Faults) Usage(ctx context.Context, id int) (usage chaos.Usage, err error) {
	err = f.do(ctx, http.MethodGet, fmt.Sprint(usagePath, id), nil, &usage)
	return usage, err
}

// do sends a request to the supervisor and decodes the response.
func (f *Faults) do(ctx context.Context, method, path string, request, response any) error {
	body, err := json.Marshal(request)
	if err != nil {
		return err
	}
	r, err := http.NewRequestWithContext(ctx, method, "http://"+f.endpoint.Address+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	r.Header.Set("Authorization", "Bearer "+f.endpoint.Token)
	resp, err := f.client.Do(r)
	if err != nil {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		return noFaults(f.endpoint.Controllers) // the supervisor has ended without removing its file
	}
	defer resp.Body.Close()
	var content json.RawMessage
	var refused struct{ Error *FaultError }
	if err := json.NewDecoder(resp.Body).Decode(&content); err != nil {
		return fmt.Errorf("the supervisor at %s sent an unreadable response: %w", f.endpoint.Address, err)
	}
	if err := json.Unmarshal(content, &refused); err != nil {
		return err
	}
	if refused.Error != nil {
		return refused.Error
	}
	return json.Unmarshal(content, response)
}
