package main

import (
	"context"

	"github.com/spf13/cobra"

	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

func (a *app) userDeleteCommand() *cobra.Command {
	var change changeFlags
	c := &cobra.Command{
		Use:   "delete NAME...",
		Short: "Delete users",
		Long: "Delete all credentials of users, which ends their connections. Their ACLs and quotas remain, and apply to a new user\n" +
			"with the same name. quorate acl delete --principal User:NAME deletes the ACLs.",
		Example: "  quorate user delete alice",
		Args:    cobra.MinimumNArgs(1),
	}
	change.register(c, "")
	c.RunE = runRequest(a, func(c *cobra.Command, names []string) ([]string, error) { return names, change.check(c) },
		func(ctx context.Context, names []string) error {
			done := changed{verb: "deleted"}
			var users []*controllerpb.UserChange
			for _, name := range names {
				done.items = append(done.items, userItem(name))
				users = append(users, &controllerpb.UserChange{User: name, Replace: true})
			}
			return a.changeUsers(ctx, &change, done, users...)
		})
	return c
}
