package main

import (
	"context"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cmd/quorate/inspect"
	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

func (a *app) userListCommand() *cobra.Command {
	var r readFlags
	c := &cobra.Command{
		Use:     "list",
		Short:   "List the users that have a password",
		Example: "  quorate user list",
		Args:    cobra.NoArgs,
	}
	a.registerRead(c, &r)
	c.RunE = a.runTimed(func(ctx context.Context, _ *cobra.Command, _ []string) error { return a.userList(ctx, &r) })
	return c
}

func (a *app) userList(ctx context.Context, r *readFlags) error {
	c, err := a.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	var offset int64
	var credentials []*controllerpb.CredentialDescription
	err = a.read(ctx, c, r, func(ctx context.Context, reader controllerpb.ReaderApiClient) error {
		credentials = nil
		stream, err := reader.ListUsers(ctx, &controllerpb.ListUsersRequest{Options: r.options()})
		if err != nil {
			return err
		}
		return inspect.Receive(stream, func(piece *controllerpb.ListUsersResponse) error {
			offset, credentials = piece.GetMetadataOffset(), append(credentials, piece.GetCredentials()...)
			return nil
		})
	})
	if err != nil {
		return err
	}
	t := a.newTable([]string{"USER", "MECHANISM", "ITERATIONS"})
	var users, ofUser list
	for i, d := range credentials {
		mechanism := image.ScramMechanism(d.GetMechanism()).String()
		t.row(d.GetUser(), mechanism, strconv.Itoa(int(d.GetIterations())))
		ofUser = append(ofUser, object{{"mechanism", mechanism}, {"iterations", d.GetIterations()}})
		if i+1 == len(credentials) || credentials[i+1].GetUser() != d.GetUser() {
			users, ofUser = append(users, object{{"name", d.GetUser()}, {"credentials", ofUser}}), nil
		}
	}
	if a.json() {
		a.print(object{{"metadataOffset", offset}, {"users", users}})
		return nil
	}
	t.print()
	a.printOffset(offset)
	return nil
}
