package compat

//lint:file-ignore SA1019 This file tests deprecated names.

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/quorate/quorate/broker"
	"github.com/quorate/quorate/broker/kafka"
	"github.com/quorate/quorate/cmd/quorate/node"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
	"github.com/quorate/quorate/quorum"
	"github.com/quorate/quorate/quorum/controller"
	"github.com/quorate/quorate/quorum/quorumtest"
	"github.com/quorate/quorate/quorum/reader"
)

// Most deprecated names are aliases, which `make compat` checks. These tests cover the ones with code of their own.

func TestKafkaAddressIsAClientListener(t *testing.T) {
	complaint := func(c broker.Config, want string) bool { return strings.Contains(c.Validate().Error(), want) }
	c := broker.DefaultConfig()
	if !complaint(c, "ClientListeners is empty") {
		t.Errorf("without a listener: %v", c.Validate())
	}
	if c.KafkaAddress = "127.0.0.1:9092"; complaint(c, "ClientListeners") {
		t.Errorf("with KafkaAddress: %v", c.Validate())
	}
	if c.ClientListeners = []broker.ClientListener{{Name: "KAFKA", Address: "127.0.0.1:9093"}}; !complaint(c, "KAFKA twice") {
		t.Errorf("with both fields: %v", c.Validate())
	}
}

func TestReaderServesASourceOfTheFirstRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := quorumtest.Start(t, quorumtest.Options{Controllers: 1, Configure: func(c *quorum.Config) {
			c.Settings = func(name string) (string, bool) { return "12345", name == "retention.ms" }
		}})
		c.RegisterBroker(t, 1)
		c.CreateTopic(t, orders, 1, 1)
		server := reader.New(struct{ reader.Source }{c.Active(t).Node}) // hides the methods of later releases
		response, err := server.DescribeConfigs(t.Context(), &controllerpb.DescribeConfigsRequest{
			Resources: []*controllerpb.ConfigResource{{Type: metadatapb.ResourceType_RESOURCE_TYPE_TOPIC, Name: orders}},
		})
		if err != nil || !strings.Contains(response.String(), `"12345"`) {
			t.Errorf("the value of the node's file is missing: %v, %v", response, err)
		}
	})
}

func TestKeysOfTheFirstRelease(t *testing.T) {
	for name, keys := range map[string][]string{
		"retention.ms":        controller.TopicConfigKeys(),
		"min.insync.replicas": controller.BrokerConfigKeys(),
		"log.retention.ms":    kafka.ConfigKeys(metadatapb.ResourceType_RESOURCE_TYPE_BROKER),
	} {
		if got := controller.Nearest(name[1:], keys, 2); got != name || !slices.IsSorted(keys) {
			t.Errorf("nearest key %q, want %q in sorted %v", got, name, keys)
		}
	}
	if !node.IsKey("node.id") || node.IsKey("node") || node.VariableOf("node.id") != "QUORATE_NODE_ID" {
		t.Error("IsKey or VariableOf is wrong for node.id")
	}
	if value, ok := new(node.Config).Default("retention.ms"); value != "604800000" || !ok {
		t.Errorf("default of retention.ms: %q, %v", value, ok)
	}
}
