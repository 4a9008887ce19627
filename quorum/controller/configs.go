package controller

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/settings"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// Names of the configs that decisions use.
const (
	configCleanupPolicy         = "cleanup.policy"
	configMinInsyncReplicas     = "min.insync.replicas"
	configUncleanLeaderElection = "unclean.leader.election.enable"
)

// configScope returns the scope of a resource's configuration.
func configScope(r *controllerpb.AlterableResource) settings.Scope {
	switch {
	case r.GetType() == metadatapb.ResourceType_RESOURCE_TYPE_TOPIC:
		return settings.Topic
	case r.GetType() == metadatapb.ResourceType_RESOURCE_TYPE_GROUP:
		return settings.Group
	case r.GetType() == metadatapb.ResourceType_RESOURCE_TYPE_CLIENT_METRICS:
		return settings.ClientMetrics
	case r.GetName() == "":
		return settings.Cluster
	}
	return settings.Broker
}

// scopeName returns "topic", "group" or "broker" for error messages.
func scopeName(scope settings.Scope) string {
	switch scope {
	case settings.Topic:
		return "topic"
	case settings.Group:
		return "group"
	case settings.ClientMetrics:
		return "subscription"
	}
	return "broker"
}

// findConfig returns the setting with this name, if it can be set in the scope. Some topic configs have another name
// when they are set for brokers, for example log.cleanup.policy for cleanup.policy. For brokers, findConfig accepts
// both names. The error describes what to do instead.
func findConfig(scope settings.Scope, name string) (*settings.Setting, error) {
	if len(name) > topicNameMax {
		return nil, fmt.Errorf("the name of a %s config has %d characters, the limit is %d", scopeName(scope), len(name), topicNameMax)
	}
	if settings.IsApp(name) {
		return findAppConfig(scope, name)
	}
	s, ok := settings.Find(name)
	ofBroker := scope != settings.Topic && scope != settings.Group
	named := ok && (name == s.Name || name == s.BrokerName && ofBroker)
	switch {
	case named && s.Has(scope):
		return s, nil
	case ok && s.Has(scope):
		return nil, fmt.Errorf("%s config %q is unknown; did you mean %q?", scopeName(scope), name, s.Name)
	case !ok || !ofBroker:
		return nil, unknownConfig(scope, name)
	case s.Why != "":
		return nil, fmt.Errorf("broker config %q cannot be set: %s", name, s.Why)
	case s.Has(settings.Cluster):
		return nil, fmt.Errorf("%s is set for a topic or for all brokers, not for one", name)
	}
	return nil, fmt.Errorf("%s is read from each node's own file when it starts and cannot be changed here: change the file and restart the node", name)
}

// unknownConfig returns an error that names the most similar key, or all keys if none is similar.
func unknownConfig(scope settings.Scope, name string) error {
	if nearest := settings.Nearest(name, scope); nearest != "" {
		return fmt.Errorf("%s config %q is unknown; did you mean %q?", scopeName(scope), name, nearest)
	}
	var known []string
	for _, s := range settings.In(scope) {
		known = append(known, s.Name)
	}
	return fmt.Errorf("%s config %q is unknown; the known ones are %s", scopeName(scope), name, strings.Join(known, ", "))
}

// checkConfig checks a value. The error names key, value and rule.
func checkConfig(scope settings.Scope, s *settings.Setting, value string) error {
	if settings.IsApp(s.Name) && len(value) > settings.AppValueBytesMax {
		return fmt.Errorf("the value of topic config %s has %d bytes, the limit is %d: store less", s.Name, len(value), settings.AppValueBytesMax)
	}
	if err := s.Check(value); err != nil {
		return fmt.Errorf("%s config %s=%q: %w", scopeName(scope), s.Name, controllerpb.Echo(value), err)
	}
	return nil
}

// checkConfigLevel returns UNSUPPORTED_VERSION if a value needs a higher level of metadata.version. Older releases ignore
// the flush settings, so their brokers would acknowledge unsynced records. They accept the default values. They
// could not change or remove the keys of applications.
func checkConfigLevel(im *image.Image, s *settings.Setting, value string) *controllerpb.Error {
	if settings.IsApp(s.Name) || slices.Contains(flushConfigs, s.Name) && value != s.Default {
		return checkDurabilityVersion(im)
	}
	return nil
}

var flushConfigs = []string{"flush.messages", "flush.ms", "internal.topics.flush.messages"}
