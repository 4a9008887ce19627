package main

import (
	"cmp"
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cmd/quorate/node"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/security/acl"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

func (a *app) aclDeleteCommand() *cobra.Command {
	var f aclFlags
	var change changeFlags
	var all bool
	c := &cobra.Command{
		Use:   "delete",
		Short: "Delete ACLs",
		Long: "Delete the ACLs that have exactly the given values. A flag that is not given matches every value, so ACLs that deny are\n" +
			"deleted too unless you give --allow. --topic orders does not delete the ACLs for '*' or for a prefix.",
		Example: "  quorate acl delete --principal User:alice --operation write --topic orders\n  quorate acl delete --principal User:bob --dry-run",
		Args:    cobra.NoArgs,
	}
	f.registerFilter(c)
	c.Flags().BoolVar(&all, "all", false, "delete ACLs of all principals and all resources")
	change.register(c, "")
	c.RunE = runRequest(a, func(c *cobra.Command, _ []string) (*controllerpb.DeleteAclsRequest, error) {
		if all == (len(f.principals)+len(f.resources()) > 0) {
			return nil, errors.New("select ACLs either by --principal or a resource, or with --all")
		}
		request := &controllerpb.DeleteAclsRequest{ValidateOnly: change.dryRun, RequestId: node.RandomUUID().String()}
		filters, err := f.filters(acl.Literal)
		for _, filter := range filters {
			request.Filters = append(request.Filters, image.ACLFilterMessage(filter))
		}
		return request, cmp.Or(change.check(c), err)
	}, func(ctx context.Context, request *controllerpb.DeleteAclsRequest) error {
		return a.aclDelete(ctx, &change, request)
	})
	return c
}

func (a *app) aclDelete(ctx context.Context, change *changeFlags, request *controllerpb.DeleteAclsRequest) error {
	c, err := a.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	resp, err := controllerpb.NewOperatorApiClient(c).DeleteAcls(ctx, request)
	if err != nil {
		return err
	}
	done := changed{offset: resp.GetMetadataOffset(), records: resp.GetRecords(), verb: "deleted", list: "acls"}
	for _, result := range resp.GetResults() {
		if failed := itemFailure(result.GetError()); failed != nil {
			done.items = append(done.items, item{name: "filter", failed: failed})
		}
		for _, r := range result.GetAcls() {
			done.items = append(done.items, aclItem(image.ACLOf(r), nil))
		}
	}
	if len(done.items) == 0 {
		return refused(controllerpb.ErrorCode_ERROR_CODE_RESOURCE_NOT_FOUND, "no ACL has these values; quorate acl list shows all")
	}
	return a.finish(done, change.dryRun, a.waitForBrokers(ctx, c, change, resp, done.anySucceeded()))
}
