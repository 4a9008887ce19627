package main

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cmd/quorate/inspect"
	"github.com/quorate/quorate/internal/client"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

func (a *app) configDescribeCommand() *cobra.Command {
	var r readFlags
	var of resourceFlags
	c := &cobra.Command{
		Use:   "describe (--topic NAME | --broker ID | --broker-defaults)",
		Short: "Show configuration values and their sources",
		Long: "Show the configuration values in effect and the source of each. The values of a broker are read from the broker itself,\n" +
			"because they include its configuration file. For --broker-defaults, only values that are set are shown.",
		Example: "  quorate config describe --topic orders\n  quorate config describe --broker 1 --broker-defaults -o json",
		Args:    cobra.NoArgs,
	}
	of.register(c)
	a.registerRead(c, &r)
	c.RunE = func(c *cobra.Command, args []string) error {
		resources, err := of.resources()
		if err != nil {
			return err
		}
		return a.runTimed(func(ctx context.Context, _ *cobra.Command, _ []string) error {
			return a.configDescribe(ctx, &r, resources)
		})(c, args)
	}
	return c
}

func (a *app) configDescribe(ctx context.Context, r *readFlags, resources []*controllerpb.ConfigResource) error {
	c, err := a.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	resp, err := a.describeConfigs(ctx, c, r, resources)
	if err != nil {
		return err
	}
	if r.node == noNode {
		a.askBrokers(ctx, c, resp)
	}
	var first *failure
	out := list{}
	t := a.newTable([]string{"RESOURCE", "KEY", "VALUE", "SOURCE"})
	for _, d := range resp.GetResources() {
		o := resourceJSON(d.GetType(), d.GetName())
		if f := itemFailure(d.GetError()); f != nil {
			a.printError(f)
			if first == nil {
				first = f
			}
			out = append(out, append(o, field{"error", f.json()}))
			continue
		}
		configs := list{}
		for _, e := range d.GetConfigs() {
			t.row(resourceName(d.GetType(), d.GetName()), e.GetName(), e.GetValue(), configSource(e.GetSource()))
			configs = append(configs, object{{"name", e.GetName()}, {"value", e.GetValue()}, {"source", configSource(e.GetSource())}})
		}
		out = append(out, append(o, field{"configs", configs}))
	}
	if a.json() {
		o := object{{"metadataOffset", resp.GetMetadataOffset()}, {"resources", out}}
		if first != nil {
			o = append(o, field{"error", first.json()})
		}
		a.print(o)
	} else {
		t.print()
		a.printOffset(resp.GetMetadataOffset())
	}
	if first != nil {
		return shown{first.exit}
	}
	return nil
}

func (a *app) describeConfigs(ctx context.Context, c *client.Client, r *readFlags, resources []*controllerpb.ConfigResource) (resp *controllerpb.DescribeConfigsResponse, err error) {
	err = a.read(ctx, c, r, func(ctx context.Context, reader controllerpb.ReaderApiClient) (err error) {
		resp, err = reader.DescribeConfigs(ctx, &controllerpb.DescribeConfigsRequest{Options: r.options(), Resources: resources})
		return err
	})
	return resp, err
}

// askBrokers asks each broker in resp for its configuration, and replaces the values in resp by the broker's response.
// The values in resp come from the active controller, which does not have the brokers' configuration files. askBrokers
// prints a warning for a broker that does not answer.
func (a *app) askBrokers(ctx context.Context, c *client.Client, resp *controllerpb.DescribeConfigsResponse) {
	for i, d := range resp.GetResources() {
		var id int32
		if d.GetType() != metadatapb.ResourceType_RESOURCE_TYPE_BROKER || d.GetName() == "" || d.GetError() != nil {
			continue
		}
		if _, err := fmt.Sscan(d.GetName(), &id); err != nil {
			continue
		}
		asked, cancel := context.WithTimeout(ctx, inspect.BrokerTimeout)
		own, err := a.describeConfigs(asked, c, &readFlags{node: id, minOffset: resp.GetMetadataOffset()},
			[]*controllerpb.ConfigResource{{Type: d.GetType(), Name: d.GetName()}})
		cancel()
		if err != nil || len(own.GetResources()) != 1 || own.GetResources()[0].GetError() != nil {
			why := "does not answer"
			if slices.Contains(kafkaBrokers(ctx, c), id) {
				why = "is a broker of Apache Kafka"
			}
			a.warn("broker %d %s: the values from its configuration file are not shown", id, why)
			continue
		}
		resp.Resources[i] = own.GetResources()[0]
	}
}
