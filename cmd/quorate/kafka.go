package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/quorate/quorate/cmd/quorate/inspect"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// kafkaReport is the part of the timeout that remains when a Kafka request stops retrying. The command then returns
// the last error of the brokers, not only that the time has ended.
const kafkaReport = time.Second

// kafkaAdmin runs f with a client for the administrative requests of the Kafka protocol.
func (a *app) kafkaAdmin(ctx context.Context, f func(context.Context, *kadm.Client) error) error {
	return a.kafka(ctx, func(ctx context.Context, client *kgo.Client) error { return f(ctx, kadm.NewClient(client)) })
}

// kafka runs f with a Kafka client for the brokers. Groups and transactions are stored in partitions, not in the
// metadata, so only the brokers that lead these partitions can answer.
func (a *app) kafka(ctx context.Context, f func(context.Context, *kgo.Client) error) error {
	login, err := a.login()
	if err != nil {
		return err
	}
	store, err := a.tls()
	if err != nil {
		return err
	}
	brokers, err := a.registeredBrokers(ctx)
	if err != nil {
		return err
	}
	brokers = slices.DeleteFunc(brokers, func(b *controllerpb.BrokerDescription) bool { return b.GetRegistration().GetPool() != "" })
	client, err := inspect.Kafka{Network: a.env.Network, TLS: store, Login: login}.Connect(ctx, brokers,
		kgo.ClientID("quorate"), kgo.RetryTimeout(max(a.timeout-kafkaReport, a.timeout/2)))
	switch {
	case errors.Is(err, inspect.ErrNoBroker):
		return refusedBy(kerr.BrokerNotAvailable, "none of %d registered brokers is unfenced; quorate broker list shows their states", len(brokers))
	case errors.Is(err, inspect.ErrNoCredentials):
		return refusedBy(kerr.SaslAuthenticationFailed, "this command is a Kafka client, and %v; use --kafka-user, --kafka-password-file and --tls-ca", err)
	case errors.Is(err, kerr.SaslAuthenticationFailed):
		return refusedBy(kerr.SaslAuthenticationFailed, "the brokers refuse the user or the password; check --kafka-user and --kafka-password-file")
	case err != nil:
		return explainKafka(err)
	}
	defer client.Close()
	return f(ctx, client)
}

// registeredBrokers returns all brokers. It works without an active controller.
func (a *app) registeredBrokers(ctx context.Context) ([]*controllerpb.BrokerDescription, error) {
	c, err := a.connect()
	if err != nil {
		return nil, err
	}
	defer c.Close()
	answers := c.Statuses(ctx)
	var answering []string
	for _, s := range answers {
		if s.Err == nil {
			answering = append(answering, s.Address)
		}
	}
	if len(answering) == 0 {
		return nil, noStatus(answers)
	}
	return a.anyBrokers(ctx, c, answering)
}

// refusedBy returns the failure for an error code of the Kafka protocol. A retriable code means that the brokers cannot
// answer now, so the exit code is that of an unavailable cluster.
func refusedBy(code *kerr.Error, format string, args ...any) *failure {
	f := &failure{code: code.Message, message: fmt.Sprintf(format, args...), retriable: code.Retriable, exit: exitRefused}
	if code.Retriable {
		f.exit = exitUnavailable
	}
	return f
}

// explainKafka converts an error of the Kafka client into the failure that the program prints.
func explainKafka(err error) *failure {
	var shards *kadm.ShardErrors
	if errors.As(err, &shards) && len(shards.Errs) > 0 {
		err = shards.Errs[0].Err
	}
	var code *kerr.Error
	var dial *net.OpError
	switch {
	case errors.As(err, &code):
		return refusedBy(code, "%s", strings.TrimSuffix(code.Description, "."))
	case strings.Contains(err.Error(), "broker is too old"):
		return refusedBy(kerr.UnsupportedVersion, "the brokers do not serve this request; upgrade them first")
	case errors.As(err, &dial):
		return refusedBy(kerr.NetworkException, "%v; if this broker has failed, other brokers replace it when its session ends, by default after 9 seconds: "+
			"repeat the command then; quorate broker list shows the brokers", dial)
	}
	return explain(err)
}

// explainGroup is explainKafka for a request about one group.
func explainGroup(group string, err error) *failure {
	f, name := explainKafka(err), controllerpb.Echo(group)
	switch f.code {
	case kerr.GroupIDNotFound.Message:
		f.message = fmt.Sprintf("group %s does not exist; quorate group list shows all", name)
	case kerr.NonEmptyGroup.Message, kerr.UnknownMemberID.Message:
		f.message = fmt.Sprintf("group %s has members; stop its consumers and repeat the command", name)
	case kerr.CoordinatorNotAvailable.Message, kerr.CoordinatorLoadInProgress.Message, kerr.NotCoordinator.Message:
		f.message = fmt.Sprintf("the coordinator of group %s is not available; quorate status shows why", name)
	}
	return f
}

// incomplete handles the error of a request to all brokers, of which some have not answered. If the others returned
// items, it prints the error and returns it as failed, so that the command can print these items. Otherwise it returns
// the error as err.
func (a *app) incomplete(items int, brokers error) (failed *failure, err error) {
	if brokers == nil {
		return nil, nil
	}
	failed = explainKafka(brokers)
	if items == 0 {
		return nil, failed
	}
	failed.message = "the list is incomplete: " + failed.message
	a.printError(failed)
	return failed, nil
}

// assignmentJSON returns partitions by topic as JSON.
func assignmentJSON(partitions kadm.TopicsSet) list {
	out := list{}
	for _, t := range partitions.Sorted() {
		out = append(out, object{{"topic", t.Topic}, {"partitions", nonNil(t.Partitions)}})
	}
	return out
}
