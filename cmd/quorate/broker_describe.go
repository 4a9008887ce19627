package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

func (a *app) brokerDescribeCommand() *cobra.Command {
	var r readFlags
	c := &cobra.Command{
		Use:   "describe ID",
		Short: "Show all details of a broker",
		Long: "Show all details of a broker. In addition to broker list, it shows how the previous process of the broker ended, how\n" +
			"many replicas the broker lost at that time, and which feature levels it supports.",
		Example: "  quorate broker describe 1",
		Args:    cobra.ExactArgs(1),
	}
	a.registerRead(c, &r)
	c.RunE = func(c *cobra.Command, args []string) error {
		id, err := parseBroker(args[0])
		if err != nil {
			return err
		}
		return a.runTimed(func(ctx context.Context, _ *cobra.Command, _ []string) error { return a.brokerDescribe(ctx, &r, id) })(c, args)
	}
	return c
}

func parseBroker(arg string) (int32, error) {
	id, err := strconv.ParseUint(arg, 10, 31)
	if err != nil {
		return 0, fmt.Errorf("%q is not a broker id", arg)
	}
	return int32(id), nil
}

func (a *app) brokerDescribe(ctx context.Context, r *readFlags, id int32) error {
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
	for _, b := range resp.GetBrokers() {
		if b.GetRegistration().GetBrokerId() == id {
			a.showBroker(resp.GetMetadataOffset(), b)
			return nil
		}
	}
	return refused(controllerpb.ErrorCode_ERROR_CODE_BROKER_ID_NOT_REGISTERED,
		"broker %d is not registered at metadata offset %d; quorate broker list shows all", id, resp.GetMetadataOffset())
}

var stopKinds = map[metadatapb.StopKind]string{
	metadatapb.StopKind_STOP_KIND_UNSPECIFIED:   "unknown",
	metadatapb.StopKind_STOP_KIND_NEVER_RAN:     "never-ran",
	metadatapb.StopKind_STOP_KIND_CLEAN:         "clean",
	metadatapb.StopKind_STOP_KIND_PROCESS_CRASH: "process-crash",
	metadatapb.StopKind_STOP_KIND_MACHINE_CRASH: "machine-crash",
}

func (a *app) showBroker(offset int64, b *controllerpb.BrokerDescription) {
	r := b.GetRegistration()
	previous, stopping := int64(-1), int64(-1)
	if r.PreviousBrokerEpoch != nil {
		previous = r.GetPreviousBrokerEpoch()
	}
	if r.ControlledShutdownOffset != nil {
		stopping = r.GetControlledShutdownOffset()
	}
	if a.json() {
		features := list{}
		for _, f := range r.GetFeatures() {
			features = append(features, object{{"name", f.GetName()}, {"minLevel", f.GetMin()}, {"maxLevel", f.GetMax()}})
		}
		a.print(object{{"metadataOffset", offset}, {"broker", append(brokerJSON(b), object{
			{"registrationOffset", r.GetRegistrationOffset()}, {"controlledShutdownOffset", stopping}, {"lastStop", stopKinds[r.GetStopKind()]},
			{"previousEpoch", previous}, {"lostReplicas", r.GetLostReplicas()}, {"features", features},
		}...)}})
		return
	}
	details := [][2]string{
		{"Broker", strconv.Itoa(int(r.GetBrokerId()))},
		{"State", a.stateText(r) + " since " + a.timeText(r.GetStateSinceMs())},
		{"Rack", r.GetRack()},
	}
	if r.GetPool() != "" {
		details = append(details, [2]string{"Pool", r.GetPool()})
	}
	for _, l := range r.GetListeners() {
		details = append(details, [2]string{l.GetName(), strings.TrimSpace(listenerAddress(r, l.GetName()) + " " + l.GetSecurityProtocol())})
	}
	details = append(details, [][2]string{
		{"Last heartbeat", ageText(b.GetLastHeartbeatMs())},
		{"Metadata offset", offsetText(b.GetMetadataOffset())},
		{"Leaders", strconv.Itoa(int(b.GetLeaders()))},
		{"Replicas", strconv.Itoa(int(b.GetReplicas()))},
		{"Broker epoch", strconv.FormatInt(r.GetBrokerEpoch(), 10)},
		{"Previous epoch", offsetText(previous)},
		{"Last stop", stopKinds[r.GetStopKind()]},
		{"Lost replicas", strconv.Itoa(int(r.GetLostReplicas()))},
		{"Incarnation id", uuid(r.GetIncarnationId())},
		{"Directory id", uuid(r.GetDirectoryId())},
	}...)
	for _, f := range r.GetFeatures() {
		details = append(details, [2]string{f.GetName(), fmt.Sprintf("levels %d to %d", f.GetMin(), f.GetMax())})
	}
	a.printDetails(details)
}
