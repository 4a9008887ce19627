package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cmd/quorate/node"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/acl"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

func (a *app) aclAddCommand() *cobra.Command {
	var f aclFlags
	var change changeFlags
	c := &cobra.Command{
		Use:   "add",
		Short: "Allow or deny operations",
		Long: "Add one ACL for each combination of principal, operation, resource and host. The flags can be repeated. The name '*' means\n" +
			"all resources of a type, and 'User:*' means all users. An ACL that denies overrides all that allow. Allowing read, write,\n" +
			"delete or alter also allows describe.",
		Example: "  quorate acl add --principal User:alice --operation write --topic orders\n" +
			"  quorate acl add --principal User:bob --operation read --topic shop- --group shop- --prefix\n" +
			"  quorate acl add --deny --principal 'User:*' --operation all --topic '*' --host 10.9.0.0/16",
		Args: cobra.NoArgs,
	}
	f.register(c, "IP `address` of the clients, or a range such as 10.0.0.0/8 (default: all)")
	c.Flags().BoolVar(&f.prefix, "prefix", false, "match all resources whose names start with the given names")
	c.Flags().BoolVar(&f.deny, "deny", false, "deny the operations")
	change.register(c, "")
	c.RunE = runRequest(a, func(c *cobra.Command, _ []string) (*controllerpb.CreateAclsRequest, error) {
		request := &controllerpb.CreateAclsRequest{ValidateOnly: change.dryRun, RequestId: node.RandomUUID().String()}
		entries, err := f.entries()
		for _, e := range entries {
			request.Acls, err = append(request.Acls, image.ACLRecord(e)), cmp.Or(err, checkCanMatch(e))
		}
		return request, cmp.Or(change.check(c), err)
	}, func(ctx context.Context, request *controllerpb.CreateAclsRequest) error {
		return a.aclAdd(ctx, &change, request)
	})
	return c
}

// checkCanMatch returns an error for an entry that can never match. The cluster accepts such entries, as Kafka does, but
// an operator would not notice that a deny entry has no effect.
func checkCanMatch(e acl.Entry) error {
	switch {
	case !strings.HasPrefix(e.Principal, security.UserPrefix):
		return fmt.Errorf("--principal %q matches no user; it must start with %s", e.Principal, security.UserPrefix)
	case e.Host != acl.Wildcard && !acl.HostRange(e.Host).IsValid():
		return fmt.Errorf("--host %q matches no client, because names are not resolved; use an IP address or a range", e.Host)
	case e.Type == acl.Topic && strings.ContainsAny(e.Name, "*,") && (e.Name != acl.Wildcard || e.Pattern == acl.Prefixed):
		return fmt.Errorf("--topic %q matches no topic; use '*' alone for all topics, --prefix without '*' for a prefix, or repeat --topic", e.Name)
	}
	return nil
}

func (a *app) aclAdd(ctx context.Context, change *changeFlags, request *controllerpb.CreateAclsRequest) error {
	c, err := a.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	resp, err := controllerpb.NewOperatorApiClient(c).CreateAcls(ctx, request)
	if err != nil {
		return err
	}
	done := changed{offset: resp.GetMetadataOffset(), records: resp.GetRecords(), verb: "added", list: "acls"}
	for i, r := range request.GetAcls() {
		done.items = append(done.items, aclItem(image.ACLOf(r), resultFailure(resp.GetResults(), i)))
	}
	return a.finish(done, change.dryRun, a.waitForBrokers(ctx, c, change, resp, done.anySucceeded()))
}
