package main

import (
	"bufio"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cmd/quorate/node"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/secret"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// passwordBytesMax limits the length of a password on standard input.
const passwordBytesMax = 1024

// userCreate is the state of a user create command.
type userCreate struct {
	change                       changeFlags
	fromStdin, generate, replace bool
	mechanisms                   []string
	iterations                   int32
	password                     secret.Secret
}

func (a *app) userCreateCommand() *cobra.Command {
	var t userCreate
	c := &cobra.Command{
		Use:   "create NAME",
		Short: "Create a user with a password",
		Long: "Create a user who logs in with SASL/SCRAM or SASL/PLAIN as the principal User:NAME. The password is not sent or stored,\n" +
			"only keys that are derived from it. Prefer ASCII, because clients differ in how they normalize other characters. Give the\n" +
			"user rights with quorate acl add.",
		Example: "  quorate user create alice --generate\n  quorate user create alice --replace --password-stdin",
		Args:    cobra.ExactArgs(1),
	}
	c.Flags().BoolVar(&t.fromStdin, "password-stdin", false, "read the password from the first line of standard input")
	c.Flags().BoolVar(&t.generate, "generate", false, "generate a random password and print it once")
	c.Flags().BoolVar(&t.replace, "replace", false, "if the user exists, replace all credentials; this ends the user's connections")
	c.Flags().StringSliceVar(&t.mechanisms, "mechanism", []string{image.ScramSHA256.String(), image.ScramSHA512.String()}, "SCRAM `mechanisms` that accept the password")
	c.Flags().Int32Var(&t.iterations, "iterations", image.ScramIterationsMin, "iterations of the key derivation; with another value, a login attempt reveals that the user exists")
	t.change.register(c, "")
	c.RunE = runRequest(a, t.request, func(ctx context.Context, u *controllerpb.UserChange) error {
		it := userItem(u.GetUser())
		if t.generate && !t.change.dryRun {
			password := string(t.password.Reveal())
			it.text, it.fields = it.text+" password="+password, append(it.fields, field{"password", password})
		}
		return a.changeUsers(ctx, &t.change, changed{verb: "created", items: []item{it}}, u)
	})
	return c
}

func (t *userCreate) request(c *cobra.Command, args []string) (*controllerpb.UserChange, error) {
	switch err := t.change.check(c); {
	case err != nil:
		return nil, err
	case strings.HasPrefix(args[0], security.UserPrefix):
		return nil, fmt.Errorf("%q is a principal; give the name without %s", args[0], security.UserPrefix)
	case t.fromStdin == t.generate:
		return nil, errors.New("give either --password-stdin or --generate")
	case t.iterations < image.ScramIterationsMin || t.iterations > image.ScramIterationsMax:
		return nil, fmt.Errorf("--iterations is %d; use %d to %d", t.iterations, image.ScramIterationsMin, image.ScramIterationsMax)
	case len(t.mechanisms) == 0:
		return nil, errors.New("--mechanism is empty; use SCRAM-SHA-256 or SCRAM-SHA-512")
	case t.generate:
		t.password = secret.New([]byte(rand.Text()))
	default:
		lines := bufio.NewScanner(c.InOrStdin())
		if !lines.Scan() || len(lines.Bytes()) == 0 || len(lines.Bytes()) > passwordBytesMax {
			return nil, fmt.Errorf("the first line of standard input must be a password of 1 to %d bytes", passwordBytesMax)
		}
		t.password = secret.New(lines.Bytes())
	}
	u := &controllerpb.UserChange{User: args[0], Replace: true, MustBeNew: !t.replace}
	known := image.ScramMechanisms()
	for _, name := range t.mechanisms {
		i := slices.IndexFunc(known, func(m image.ScramMechanism) bool { return strings.EqualFold(m.String(), name) })
		if i < 0 {
			return nil, fmt.Errorf("--mechanism is %q; use SCRAM-SHA-256 or SCRAM-SHA-512", name)
		}
		p, err := client.SaltPassword(known[i], t.password, t.iterations)
		if err != nil {
			return nil, err
		}
		u.Passwords = append(u.Passwords, p)
	}
	return u, nil
}

func userItem(name string) item {
	return item{name: name, text: "user " + name, fields: object{{"name", name}}}
}

// changeUsers sends changes of users and prints the results. done has the verb and one item for each user.
func (a *app) changeUsers(ctx context.Context, change *changeFlags, done changed, users ...*controllerpb.UserChange) error {
	c, err := a.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	resp, err := controllerpb.NewOperatorApiClient(c).AlterUserScramCredentials(ctx, &controllerpb.AlterUserScramCredentialsRequest{
		Users: users, ValidateOnly: change.dryRun, RequestId: node.RandomUUID().String(),
	})
	if err != nil {
		return err
	}
	done.offset, done.records, done.list = resp.GetMetadataOffset(), resp.GetRecords(), "users"
	for i := range done.items {
		done.items[i].failed = resultFailure(resp.GetResults(), i)
	}
	return a.finish(done, change.dryRun, a.waitForBrokers(ctx, c, change, resp, done.anySucceeded()))
}
