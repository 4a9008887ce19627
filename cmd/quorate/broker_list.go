package main

import (
	"context"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cmd/quorate/inspect"
	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

func (a *app) brokerListCommand() *cobra.Command {
	var r readFlags
	c := &cobra.Command{
		Use:   "list",
		Short: "List registered brokers with their states",
		Long: "List registered brokers with their states. A FENCED broker leads no partition and serves no clients. With -o wide,\n" +
			"OFFSET is the metadata offset that the broker reported in its last heartbeat, and CHAIN is a checksum of the metadata\n" +
			"log up to that offset.",
		Example: "  quorate broker list --node 1002 -o json",
		Args:    cobra.NoArgs,
	}
	a.registerRead(c, &r)
	c.RunE = a.runTimed(func(ctx context.Context, _ *cobra.Command, _ []string) error { return a.brokerList(ctx, &r) })
	return c
}

func (a *app) brokerList(ctx context.Context, r *readFlags) error {
	c, err := a.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	var resp *controllerpb.ListBrokersResponse
	err = a.read(ctx, c, r, func(ctx context.Context, reader controllerpb.ReaderApiClient) (err error) {
		resp, err = reader.ListBrokers(ctx, &controllerpb.ListBrokersRequest{Options: r.options()})
		return err
	})
	if err != nil {
		return err
	}
	if resp.GetLineageUnconfirmed() {
		a.warnUnconfirmed(resp.GetLineage())
	}
	if a.json() {
		out := list{}
		for _, b := range resp.GetBrokers() {
			out = append(out, brokerJSON(b))
		}
		a.print(object{{"metadataOffset", resp.GetMetadataOffset()}, {"brokers", out}, {"lineage", resp.GetLineage()}, {"lineageConfirmed", !resp.GetLineageUnconfirmed()}})
		return nil
	}
	t := a.newTable([]string{"ID", poolColumn, "STATE", "SINCE", "KAFKA", "LEADERS", "REPLICAS", "LAST HEARTBEAT"}, "RACK", "EPOCH", "GRPC", "HTTP", "OFFSET", "CHAIN")
	for _, b := range resp.GetBrokers() {
		r := b.GetRegistration()
		kafka := ""
		if r.GetPool() == "" {
			kafka = image.ClientAddress(r.GetListeners())
		}
		t.row(strconv.Itoa(int(r.GetBrokerId())), poolText(r.GetPool()), a.stateText(r), a.timeText(r.GetStateSinceMs()), kafka,
			strconv.Itoa(int(b.GetLeaders())), strconv.Itoa(int(b.GetReplicas())), ageText(b.GetLastHeartbeatMs()),
			r.GetRack(), strconv.FormatInt(r.GetBrokerEpoch(), 10), listenerAddress(r, "GRPC"), listenerAddress(r, "HTTP"), offsetText(b.GetMetadataOffset()), chain(b.GetChain()))
	}
	t.hideDefaultPool()
	t.print()
	a.printOffset(resp.GetMetadataOffset())
	return nil
}

// stateText returns a broker's state, in red if the broker is fenced.
func (a *app) stateText(r *metadatapb.RegisterBroker) string {
	if r.GetFenced() {
		return a.alert(inspect.BrokerState(r))
	}
	return inspect.BrokerState(r)
}

func brokerJSON(b *controllerpb.BrokerDescription) object {
	r := b.GetRegistration()
	var rack any
	if r.Rack != nil {
		rack = r.GetRack()
	}
	listeners := list{}
	for _, l := range r.GetListeners() {
		listeners = append(listeners, object{{"name", l.GetName()}, {"host", l.GetHost()}, {"port", int64(l.GetPort())}})
	}
	return object{
		{"id", r.GetBrokerId()}, {"epoch", r.GetBrokerEpoch()}, {"incarnationId", uuid(r.GetIncarnationId())}, {"directoryId", uuid(r.GetDirectoryId())},
		{"state", inspect.BrokerState(r)}, {"rack", rack}, {"listeners", listeners}, {"stateSinceMs", r.GetStateSinceMs()}, {"lastHeartbeatMs", b.GetLastHeartbeatMs()},
		{"metadataOffset", b.GetMetadataOffset()}, {"chain", chain(b.GetChain())}, {"leaders", b.GetLeaders()}, {"replicas", b.GetReplicas()},
		{"pool", r.GetPool()},
	}
}
