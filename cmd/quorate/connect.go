package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorate/quorate/cmd/quorate/dev"
	"github.com/quorate/quorate/cmd/quorate/inspect"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/client"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
	operator "github.com/quorate/quorate/quorum/client"
)

// controllersDefault contains the controllers' addresses of a cluster that `quorate dev` starts with its default ports.
// Commands use them if no cluster is selected.
const controllersDefault = "localhost:9192,localhost:9193,localhost:9194"

// connect returns a client for the cluster that the flags and the environment select.
func (a *app) connect() (*client.Client, error) {
	addresses, err := a.addresses()
	if err != nil {
		return nil, err
	}
	files, err := a.tlsFiles()
	if err != nil {
		return nil, err
	}
	cfg := operator.Config{Network: a.env.Network, Controllers: addresses, Files: files}
	if err := cfg.Validate(); err != nil {
		return nil, usage(fmt.Errorf("--controllers or QUORATE_CONTROLLERS: %s", strings.TrimPrefix(err.Error(), "client: Controllers: ")))
	}
	c, err := operator.New(cfg)
	return c, tlsUsage(errors.Unwrap(err))
}

// addresses returns the controllers' addresses from --controllers or --cluster. Without these flags it uses
// QUORATE_CONTROLLERS, and then controllersDefault.
func (a *app) addresses() ([]string, error) {
	switch {
	case len(a.controllers) > 0 && a.clusterDir != "":
		return nil, usage(errors.New("--controllers and --cluster both select a cluster; use only one of them"))
	case len(a.controllers) > 0:
		return a.controllers, nil
	case a.clusterDir != "":
		c, err := dev.ReadCluster(a.env.FS, a.clusterDir)
		if errors.Is(err, fs.ErrNotExist) {
			return nil, usage(fmt.Errorf("--cluster %s contains no cluster.json; use the --dir of a running quorate dev", a.clusterDir))
		}
		if err != nil {
			return nil, err
		}
		return c.Controllers, nil
	}
	for _, v := range a.environ {
		if value, ok := strings.CutPrefix(v, "QUORATE_CONTROLLERS="); ok && value != "" {
			return strings.Split(value, ","), nil
		}
	}
	return strings.Split(controllersDefault, ","), nil
}

// checkClusterFlags returns an error if --controllers or --cluster is given with an empty value, for example by a
// script with an unset variable. Without this check, the command would use the cluster at the default ports.
func (a *app) checkClusterFlags(global *pflag.FlagSet) error {
	switch {
	case global.Changed("controllers") && len(a.controllers) == 0:
		return errors.New("--controllers is empty; give GRPC addresses of controllers, host:port,..., or omit the flag")
	case global.Changed("cluster") && a.clusterDir == "":
		return errors.New("--cluster is empty; use the --dir of a running quorate dev, or omit the flag")
	}
	return nil
}

// readFlags are the flags of read commands.
type readFlags struct {
	node      int32
	minOffset int64 // metadata offset to wait for; negative: do not wait
}

const noNode = -1

// registerRead adds the flags that every read command has.
func (a *app) registerRead(c *cobra.Command, r *readFlags) {
	a.registerWatch(c)
	c.Flags().Int32Var(&r.node, "node", noNode, "read the metadata of this node, which may be outdated")
	c.Flags().Lookup("node").DefValue = "the active controller"
	c.Flags().Int64Var(&r.minOffset, "min-offset", -1, "wait until the node has this metadata offset")
	c.Flags().Lookup("min-offset").DefValue = "0" // so that help shows no default
	c.PreRunE = func(c *cobra.Command, _ []string) error {
		switch {
		case c.Flags().Changed("node") && r.node < 0:
			return fmt.Errorf("--node is %d; a node id is 0 or more", r.node)
		case c.Flags().Changed("min-offset") && r.minOffset < 0:
			return fmt.Errorf("--min-offset is %d; a metadata offset is 0 or more", r.minOffset)
		}
		return nil
	}
}

func (r *readFlags) options() *controllerpb.ReadOptions {
	o := &controllerpb.ReadOptions{Local: r.node != noNode}
	if r.minOffset >= 0 {
		o.MinOffset = &r.minOffset
	}
	return o
}

// read calls f with a client for the active controller, or for the node in --node.
//
// With --min-offset, the node answers only after it has reached this metadata offset. If this takes too long, the
// request ends at the time limit of the command or of the node. read returns the same error in both cases.
func (a *app) read(ctx context.Context, c *client.Client, r *readFlags, f func(context.Context, controllerpb.ReaderApiClient) error) error {
	late := false
	err := a.readOnce(ctx, c, r, func(ctx context.Context, reader controllerpb.ReaderApiClient) error {
		err := f(ctx, reader)
		late = status.Code(err) == codes.DeadlineExceeded
		return err
	})
	if _, refusal := client.AsRefusal(err); err == nil || refusal || r.minOffset < 0 || !late {
		return err
	}
	return unavailable(controllerpb.ErrorCode_ERROR_CODE_REQUEST_TIMED_OUT,
		"metadata offset %d was not reached within %v; quorate quorum status and quorate broker list -o wide show the current offsets",
		r.minOffset, a.timeout)
}

// reader returns the node that the flags select, for functions of package inspect.
func (a *app) reader(c *client.Client, r *readFlags) inspect.Reader {
	return func(ctx context.Context, f func(context.Context, controllerpb.ReaderApiClient, *controllerpb.ReadOptions) error) error {
		return a.read(ctx, c, r, func(ctx context.Context, reader controllerpb.ReaderApiClient) error {
			return f(ctx, reader, r.options())
		})
	}
}

func (a *app) readOnce(ctx context.Context, c *client.Client, r *readFlags, f func(context.Context, controllerpb.ReaderApiClient) error) error {
	if r.node == noNode {
		return c.Do(ctx, client.RepeatAlways, func(ctx context.Context, cc grpc.ClientConnInterface) error {
			return f(ctx, controllerpb.NewReaderApiClient(cc))
		})
	}
	address, err := a.addressOf(ctx, c, r.node)
	if err != nil {
		return err
	}
	cc, err := c.Conn(address)
	if err != nil {
		return err
	}
	if err := f(ctx, controllerpb.NewReaderApiClient(cc)); err != nil {
		if _, ok := client.AsRefusal(err); ok {
			return err
		}
		if f := explain(err); f.exit != exitUnavailable {
			return err
		}
		return unavailable(controllerpb.ErrorCode_ERROR_CODE_REQUEST_TIMED_OUT, "node %d at %s does not answer; check whether it is running", r.node, address)
	}
	return nil
}

// addressOf returns a node's GRPC address. It searches the controllers first, then the registered brokers.
func (a *app) addressOf(ctx context.Context, c *client.Client, id int32) (string, error) {
	answers := c.Statuses(ctx)
	var answering []string
	for _, s := range answers {
		if s.Err == nil && s.Status.GetNodeId() == id {
			return s.Address, nil
		}
		if s.Err == nil {
			answering = append(answering, s.Address)
		}
		for _, m := range s.Status.GetMembers() {
			if m.GetNodeId() == id && m.GetGrpcAddress() != "" {
				return m.GetGrpcAddress(), nil
			}
		}
	}
	if len(answering) == 0 {
		return "", &client.NoControllerError{Reason: fmt.Errorf("none of %s answers", strings.Join(c.Known(), ", "))}
	}
	brokers, err := a.anyBrokers(ctx, c, answering)
	if err != nil {
		return "", err
	}
	for _, b := range brokers {
		if b.GetRegistration().GetBrokerId() == id {
			if address := grpcAddress(b.GetRegistration()); address != "" {
				return address, nil
			}
			return "", refused(controllerpb.ErrorCode_ERROR_CODE_INVALID_REQUEST, "broker %d is another program, and does not serve reads of its metadata; name another node", id)
		}
	}
	return "", refused(controllerpb.ErrorCode_ERROR_CODE_BROKER_ID_NOT_REGISTERED,
		"node %d is neither a controller nor a registered broker; quorate broker list and quorate quorum status show all nodes", id)
}

// anyBrokers returns the registered brokers according to the first controller that answers. This works without an
// active controller.
func (a *app) anyBrokers(ctx context.Context, c *client.Client, addresses []string) ([]*controllerpb.BrokerDescription, error) {
	var last error
	for _, address := range addresses {
		cc, err := c.Conn(address)
		if err != nil {
			return nil, err
		}
		resp, err := controllerpb.NewReaderApiClient(cc).ListBrokers(ctx, &controllerpb.ListBrokersRequest{Options: &controllerpb.ReadOptions{Local: true}})
		if err == nil {
			return resp.GetBrokers(), nil
		}
		last = err
	}
	return nil, last
}

// grpcAddress returns the address of a broker's GRPC listener, or "" if it does not serve Quorate's gRPC services.
func grpcAddress(r *metadatapb.RegisterBroker) string { return inspect.NodeAddress(r) }

// listenerAddress returns the address of the broker's listener with this name, or "" if it has none.
func listenerAddress(r *metadatapb.RegisterBroker, name string) string {
	return image.RecordAddress(r.GetListeners(), name)
}
