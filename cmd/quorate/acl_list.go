package main

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cmd/quorate/inspect"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/security/acl"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

func (a *app) aclListCommand() *cobra.Command {
	var f aclFlags
	var r readFlags
	c := &cobra.Command{
		Use:   "list",
		Short: "List ACLs",
		Long: "List all ACLs, or those with the given values. For a resource, the list contains all ACLs that apply to it, including\n" +
			"those for '*' and for a prefix of its name.",
		Example: "  quorate acl list\n  quorate acl list --topic orders --deny",
		Args:    cobra.NoArgs,
	}
	f.registerFilter(c)
	a.registerRead(c, &r)
	c.RunE = runRequest(a, func(*cobra.Command, []string) ([]acl.Filter, error) { return f.filters(acl.Match) },
		func(ctx context.Context, filters []acl.Filter) error { return a.aclList(ctx, &r, filters) })
	return c
}

func (a *app) aclList(ctx context.Context, r *readFlags, filters []acl.Filter) error {
	c, err := a.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	sent := filters[0]
	if len(filters) > 1 { // one request reads one image
		sent = acl.Everything()
	}
	var offset int64
	var entries []acl.Entry
	err = a.read(ctx, c, r, func(ctx context.Context, reader controllerpb.ReaderApiClient) error {
		entries = nil
		stream, err := reader.DescribeAcls(ctx, &controllerpb.DescribeAclsRequest{Options: r.options(), Filter: image.ACLFilterMessage(sent)})
		if err != nil {
			return err
		}
		return inspect.Receive(stream, func(piece *controllerpb.DescribeAclsResponse) error {
			offset = piece.GetMetadataOffset()
			for _, message := range piece.GetAcls() {
				if e := image.ACLOf(message); slices.ContainsFunc(filters, func(f acl.Filter) bool { return f.Matches(e) }) {
					entries = append(entries, e)
				}
			}
			return nil
		})
	})
	if err != nil {
		return err
	}
	if a.json() {
		out := list{}
		for _, e := range entries {
			out = append(out, aclJSON(e))
		}
		a.print(object{{"metadataOffset", offset}, {"acls", out}})
		return nil
	}
	t := a.newTable([]string{"PRINCIPAL", "PERMISSION", "OPERATION", "RESOURCE", "NAME", "PATTERN", "HOST"})
	for _, e := range entries {
		t.row(e.Principal, e.Permission.String(), e.Operation.String(), e.Type.String(), e.Name, e.Pattern.String(), e.Host)
	}
	t.print()
	a.printOffset(offset)
	return nil
}
