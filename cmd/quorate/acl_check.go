package main

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/security/acl"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

func (a *app) aclCheckCommand() *cobra.Command {
	var f aclFlags
	var r readFlags
	c := &cobra.Command{
		Use:   "check",
		Short: "Show whether a principal may perform an operation, and which rule decides",
		Long: "Show whether a principal may perform an operation, and which rule decides. The exit code is 1 if it is denied. The active\n" +
			"controller answers with its own super.users; --node asks another node. Without --host, ACLs that deny some addresses\n" +
			"apply, and ACLs that allow only some addresses do not.",
		Example: "  quorate acl check --principal User:alice --operation read --topic orders --host 10.0.0.7",
		Args:    cobra.NoArgs,
	}
	f.register(c, "IP `address` of the client")
	a.registerRead(c, &r)
	c.RunE = runRequest(a, func(*cobra.Command, []string) ([]acl.Entry, error) {
		entries, err := f.entries()
		if len(entries) > 1 {
			err = errors.New("give only one principal, one operation, one resource and one host")
		}
		return entries, err
	}, func(ctx context.Context, entries []acl.Entry) error { return a.aclCheck(ctx, &r, entries[0]) })
	return c
}

// aclCheck checks the access that the entry e would allow.
func (a *app) aclCheck(ctx context.Context, r *readFlags, e acl.Entry) error {
	c, err := a.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	m := image.ACLRecord(e)
	request := &controllerpb.CheckAccessRequest{Options: r.options(), Principal: m.Principal, Operation: m.Operation, ResourceType: m.ResourceType, ResourceName: m.ResourceName}
	if e.Host != acl.Wildcard {
		request.Address = e.Host
	}
	var resp *controllerpb.CheckAccessResponse
	err = a.read(ctx, c, r, func(ctx context.Context, reader controllerpb.ReaderApiClient) (err error) {
		resp, err = reader.CheckAccess(ctx, request)
		return err
	})
	if err != nil {
		return err
	}
	if !resp.GetEnforced() {
		a.warn("the node enforces no ACLs, because super.users is not set; the result shows what the ACLs would decide")
	}
	verdict := "allowed"
	if !resp.GetAllowed() {
		verdict, err = a.alert("denied"), shown{exitRefused}
	}
	if a.json() {
		var entry any
		if resp.GetAcl() != nil {
			entry = aclJSON(image.ACLOf(resp.GetAcl()))
		}
		a.print(object{{"metadataOffset", resp.GetMetadataOffset()}, {"allowed", resp.GetAllowed()}, {"rule", resp.GetRule()}, {"acl", entry}, {"enforced", resp.GetEnforced()}})
		return err
	}
	a.printf("%s: %v for %s", verdict, acl.Action{Operation: e.Operation, Type: e.Type, Name: e.Name}, e.Principal)
	a.printf("rule: %s", resp.GetRule())
	a.printOffset(resp.GetMetadataOffset())
	return err
}
