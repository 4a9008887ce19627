package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cmd/quorate/inspect"
	"github.com/quorate/quorate/cmd/quorate/node"
	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/settings"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// configChange is the state of a config set or config unset command.
type configChange struct {
	of     resourceFlags
	change changeFlags
	verb   string
	// parse converts one argument of the command, for example key=value, into a change.
	parse func(arg string) (*controllerpb.ConfigChange, error)
	// args are the arguments of the command.
	args []string
}

func (a *app) configSetCommand() *cobra.Command {
	t := &configChange{verb: "set", parse: func(arg string) (*controllerpb.ConfigChange, error) {
		key, value, ok := strings.Cut(arg, "=")
		if !ok || key == "" {
			return nil, fmt.Errorf("%q is not KEY=VALUE", arg)
		}
		return &controllerpb.ConfigChange{Name: key, Operation: controllerpb.ConfigOperation_CONFIG_OPERATION_SET, Value: &value}, nil
	}}
	return a.configChangeCommand(t, &cobra.Command{
		Use:   "set (--topic NAME | --broker ID | --broker-defaults) KEY=VALUE...",
		Short: "Set dynamic configs of topics, brokers or the whole cluster",
		Long: "Set dynamic configs of topics, brokers or the whole cluster. If one key of a resource is refused, none of its keys is\n" +
			"changed. min.insync.replicas and unclean.leader.election.enable apply to existing partitions immediately.",
		Example: "  quorate config set --topic orders min.insync.replicas=2 retention.ms=86400000\n" +
			"  quorate config set --broker-defaults unclean.leader.election.enable=true",
	})
}

func (a *app) configChangeCommand(t *configChange, c *cobra.Command) *cobra.Command {
	c.Args = cobra.MinimumNArgs(1)
	t.of.register(c)
	t.change.register(c, "")
	c.RunE = runRequest(a, t.request, func(ctx context.Context, request *controllerpb.AlterConfigsRequest) error {
		return a.configChange(ctx, t, request)
	})
	return c
}

func (t *configChange) request(c *cobra.Command, args []string) (*controllerpb.AlterConfigsRequest, error) {
	if err := t.change.check(c); err != nil {
		return nil, err
	}
	resources, err := t.of.resources()
	if err != nil {
		return nil, err
	}
	t.args = args
	var changes []*controllerpb.ConfigChange
	for _, arg := range args {
		one, err := t.parse(arg)
		if err != nil {
			return nil, err
		}
		changes = append(changes, one)
	}
	request := &controllerpb.AlterConfigsRequest{ValidateOnly: t.change.dryRun, RequestId: node.RandomUUID().String()}
	for _, r := range resources {
		request.Resources = append(request.Resources, &controllerpb.AlterableResource{Type: r.GetType(), Name: r.GetName(), Changes: changes})
	}
	return request, nil
}

// warnWithoutEffect prints a warning for each key=value that the cluster accepts but ignores.
func (a *app) warnWithoutEffect(ctx context.Context, c *client.Client, pairs []string) {
	for _, pair := range pairs {
		if name, _, sets := strings.Cut(pair, "="); sets {
			if why := settings.WithoutEffect(name); why != "" && len(kafkaBrokers(ctx, c)) == 0 {
				a.warn("%s has no effect: %s", name, why)
			}
		}
	}
}

// kafkaBrokers returns the ids of the registered brokers of Apache Kafka. It is only for warnings, so it ignores errors.
func kafkaBrokers(ctx context.Context, c *client.Client) (ids []int32) {
	listed, _ := controllerpb.NewReaderApiClient(c).ListBrokers(ctx, &controllerpb.ListBrokersRequest{})
	for _, b := range listed.GetBrokers() {
		if inspect.IsKafka(b.GetRegistration()) {
			ids = append(ids, b.GetRegistration().GetBrokerId())
		}
	}
	return ids
}

func (a *app) configChange(ctx context.Context, t *configChange, request *controllerpb.AlterConfigsRequest) error {
	c, err := a.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	resp, err := controllerpb.NewOperatorApiClient(c).AlterConfigs(ctx, request)
	if err != nil {
		return err
	}
	done := changed{offset: resp.GetMetadataOffset(), records: resp.GetRecords(), verb: t.verb, list: "resources"}
	any := false
	for _, r := range resp.GetResources() {
		it := item{name: resourceName(r.GetType(), r.GetName()), key: resourceJSON(r.GetType(), r.GetName()), failed: itemFailure(r.GetError())}
		it.fields = resourceJSON(r.GetType(), r.GetName())
		it.text = it.name + " " + strings.Join(t.args, " ")
		any = any || it.failed == nil
		done.items = append(done.items, it)
	}
	a.warnWithoutEffect(ctx, c, t.args)
	return a.finish(done, t.change.dryRun, a.waitForBrokers(ctx, c, &t.change, resp, any))
}
