package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorate/quorate/cmd/quorate/inspect"
	"github.com/quorate/quorate/internal/client"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

func (a *app) quorumStatusCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "status",
		Short: "Show the state of each controller",
		Long: "Show the state of each controller, with or without an active one. Exit code 3 means that no controller answers. A member\n" +
			"with the role joining has no vote yet. A node with the role observer is not a member. Changes of the quorum that are in\n" +
			"progress follow the table.",
		Example: "  quorate quorum status --controllers c1:9192,c2:9192,c3:9192",
		Args:    cobra.NoArgs,
	}
	a.registerWatch(c)
	c.RunE = a.runTimed(func(ctx context.Context, _ *cobra.Command, _ []string) error { return a.quorumStatus(ctx) })
	return c
}

// noStatus returns the error for the case that no controller has returned its status. The message contains the reason
// for each address, for example that the port belongs to another listener.
func noStatus(answers []client.Answer) *failure {
	reasons := make([]string, 0, len(answers))
	for _, a := range answers {
		if status.Code(a.Err) == codes.PermissionDenied {
			return explain(a.Err)
		}
		reason := "does not answer"
		var e *client.NoStatusError
		if errors.As(a.Err, &e) {
			reason = e.Reason
		}
		reasons = append(reasons, a.Address+" "+reason)
	}
	return unavailable(controllerpb.ErrorCode_ERROR_CODE_NOT_CONTROLLER,
		"no controller answers: %s; check --controllers, which takes GRPC addresses of controllers, and for a secure cluster --tls-ca and --tls-cert", strings.Join(reasons, "; "))
}

func (a *app) quorumStatus(ctx context.Context) error {
	c, err := a.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	answers := c.Statuses(ctx)
	view, ok := inspect.NewQuorum(answers)
	if !ok {
		return noStatus(answers)
	}
	for _, alarm := range slices.Concat(view.Alarms(), view.Problems, view.Repairs) {
		a.warn("%s", alarm)
	}
	for _, n := range view.Nodes {
		if n.Reason != "" {
			a.warn("controller %d: %s", n.ID, n.Reason)
		}
		a.warnOfListeners(n)
	}
	if view.Outsider >= 0 {
		a.warn("only controller %d answers, which is not part of the quorum: the output is its last state, at metadata offset %d; use --controllers to ask a member", view.Outsider, view.Offset)
	}
	if view.Unconfirmed {
		a.warnUnconfirmed(view.Lineage)
	}
	if a.json() {
		a.print(quorumJSON(&view))
		return nil
	}
	a.printQuorum(&view)
	return nil
}

// warnOfListeners prints a warning if a controller accepts peers without authentication.
func (a *app) warnOfListeners(n inspect.Controller) {
	if names := inspect.InsecureListeners(n.Listeners); len(names) > 0 {
		a.warn("controller %d has insecure listeners: other machines can use %s without authentication", n.ID, strings.Join(names, ","))
	}
	if slices.ContainsFunc(n.Listeners, func(l *controllerpb.ListenerStatus) bool { return l.GetSecurityProtocol() == "PERMISSIVE" }) {
		a.warn("controller %d has node.security.protocol=PERMISSIVE and still trusts peers without TLS; the next step is SSL", n.ID)
	}
}

func (a *app) printQuorum(v *inspect.Quorum) {
	active := a.alert("no active controller")
	if v.Active >= 0 {
		active = fmt.Sprintf("active controller %d, epoch %d", v.Active, v.Epoch)
	}
	a.printf("cluster %s, %s", v.ClusterID, active)
	t := a.newTable([]string{"ID", "ROLE", "STATE", "LAG", "LAST HEARTBEAT"}, "APPLIED INDEX", "OFFSET", "CHAIN", "LINEAGE", "DIRECTORY ID")
	for _, n := range v.Nodes {
		state := n.State
		if state != "leader" && state != "follower" {
			state = a.alert(state)
		}
		t.row(strconv.Itoa(int(n.ID)), n.Role(), state, offsetText(v.Lag(n)), ageText(n.ContactMs),
			offsetText(n.Index), offsetText(n.Offset), chain(n.Chain), strconv.Itoa(int(n.Lineage)), uuid(n.DirectoryID))
	}
	t.print()
	for _, c := range v.Changes {
		a.printf("in progress for %s: %s", inspect.Duration(c.GetForMs()), c.GetWhat())
	}
	for _, r := range v.Removed {
		a.printf("controller %d with directory %s was removed at %s", r.GetControllerId(), uuid(r.GetDirectoryId()), a.timeText(r.GetRemovedAtMs()))
	}
}

func quorumJSON(v *inspect.Quorum) object {
	nodes := list{}
	for _, n := range v.Nodes {
		nodes = append(nodes, object{
			{"id", n.ID}, {"voter", n.Voter}, {"state", n.State}, {"appliedIndex", n.Index}, {"metadataOffset", n.Offset}, {"chain", chain(n.Chain)},
			{"lastContactMs", n.ContactMs}, {"directoryId", uuid(n.DirectoryID)}, {"lineage", n.Lineage}, {"stateReason", n.Reason}, {"member", n.Member},
			{"insecureListeners", inspect.InsecureListeners(n.Listeners)},
		})
	}
	removed := list{}
	for _, r := range v.Removed {
		removed = append(removed, object{{"id", r.GetControllerId()}, {"directoryId", uuid(r.GetDirectoryId())}, {"removedAtMs", r.GetRemovedAtMs()}})
	}
	changes := list{}
	for _, c := range v.Changes {
		changes = append(changes, object{{"what", c.GetWhat()}, {"forMs", c.GetForMs()}})
	}
	return object{
		{"clusterId", v.ClusterID}, {"activeController", v.Active}, {"controllerEpoch", v.Epoch}, {"metadataOffset", v.Offset}, {"chain", chain(v.Chain)}, {"nodes", nodes},
		{"lineage", v.Lineage}, {"lineageConfirmed", !v.Unconfirmed}, {"removed", removed},
		{"changes", changes},
	}
}
