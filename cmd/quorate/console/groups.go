package console

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/quorate/quorate/cmd/quorate/inspect"
	"github.com/quorate/quorate/internal/security/acl"
)

const (
	// groupsMax limits the number of groups whose lag the console reads.
	groupsMax = 50
	// groupsPause is the time between two reads of all groups, as a multiple of the time that a read takes.
	groupsPause = 20
	// groupPartitionsMax limits the partitions that the page of a group lists.
	groupPartitionsMax = 500
)

type groupsData struct {
	Groups []groupRow
	Total  int
}

type groupRow struct {
	Name, URL   string
	State       badge
	Members     int
	Lag         string
	Coordinator int32
	Why         string // the reason why the group cannot be read
}

type groupData struct {
	Row        groupRow
	Kind       string
	Assignor   string
	Members    []memberRow
	Partitions []groupPartitionRow
	Omitted    int
}

type memberRow struct {
	Client, Host, ID string
	Partitions       int
	Lag              string
}

type groupPartitionRow struct {
	Name, URL              string
	Committed, End, Client string
	Lag                    string
}

// admin returns a client for the Kafka listeners of the brokers, which store the groups. The caller must close it, so
// that the console keeps no password.
func (c *Console) admin(q *query) (*kadm.Client, error) {
	if q.facts.status == nil {
		return nil, errUnavailable(q.facts.problem)
	}
	k := inspect.Kafka{Network: c.cfg.Env.Network, TLS: c.cfg.TLS, Login: ViewerOf(q.Context()).Login}
	client, err := k.Connect(q.Context(), q.facts.status.Brokers, kgo.ClientID("quorate-console"), kgo.RetryTimeout(readTimeout))
	switch {
	case errors.Is(err, inspect.ErrNoBroker):
		return nil, errUnavailable("No broker is in service, and only brokers know the groups.")
	case errors.Is(err, inspect.ErrNoCredentials):
		return nil, errUnavailable("The brokers require a login. Open the console with a user name and a password (http.authentication).")
	case err != nil:
		return nil, fmt.Errorf("the brokers refuse the login: %w", err)
	}
	return kadm.NewClient(client), nil
}

func (c *Console) groups(q *query) (string, any, error) {
	if d, ok := q.memo.data.(groupsData); ok && q.facts.at.Before(q.memo.until) {
		return "Groups", d, nil
	}
	begin := c.cfg.Env.Now()
	client, err := c.admin(q)
	if err != nil {
		return "", nil, err
	}
	defer client.Close()
	listed, err := client.ListGroups(q.Context())
	if err != nil && len(listed) == 0 {
		return "", nil, fmt.Errorf("the brokers do not return the groups: %w", err)
	}
	maps.DeleteFunc(listed, func(name string, _ kadm.ListedGroup) bool { return !ViewerOf(q.Context()).MayDescribe(acl.Group, name) })
	d := groupsData{Total: len(listed)}
	for _, g := range listed.Sorted()[:min(len(listed), groupsMax)] {
		row := groupRow{Name: g.Group, URL: groupURL(g.Group), Coordinator: g.Coordinator, State: groupBadge(g.State)}
		if g, err := readGroup(q.Context(), client, g.Group); err != nil {
			row.Why, row.Lag = err.Error(), "unknown"
		} else {
			row = rowOfGroup(g)
		}
		d.Groups = append(d.Groups, row)
	}
	// With many groups the page is updated less often, so that it costs little.
	*q.memo = memo{data: d, until: begin.Add(groupsPause * c.cfg.Env.Now().Sub(begin))}
	return "Groups", d, nil
}

// groupURL returns the address of a group's page. A name such as ".." or "/" cannot be part of a path.
func groupURL(name string) string {
	switch name {
	case "", ".", "..", "/":
		return "/group?name=" + url.QueryEscape(name)
	}
	return "/groups/" + url.PathEscape(name)
}

// readGroup reads the parts of a group that the viewer may describe. The checks of the brokers are not sufficient: they
// see the address of this node, and without SASL also its principal.
func readGroup(ctx context.Context, client *kadm.Client, name string) (*inspect.Group, error) {
	viewer := ViewerOf(ctx)
	if !viewer.MayDescribe(acl.Group, name) {
		return nil, kerr.GroupIDNotFound
	}
	g, err := inspect.DescribeGroup(ctx, client, name)
	if err != nil {
		return nil, err
	}
	err = g.ReadOffsets(ctx, client)
	g.Partitions = slices.DeleteFunc(g.Partitions, func(p inspect.GroupPartition) bool { return !viewer.MayDescribe(acl.Topic, p.Topic) })
	return g, err
}

func groupBadge(state string) badge {
	switch state {
	case "Stable":
		return badge{"ok", "stable"}
	case "Empty", "Dead":
		return badge{"idle", strings.ToLower(state)}
	}
	return badge{"warn", strings.ToLower(state)}
}

func rowOfGroup(g *inspect.Group) groupRow {
	return groupRow{
		Name: g.Name, URL: groupURL(g.Name), State: groupBadge(g.State), Members: len(g.Members), Lag: lagText(g.Lag()), Coordinator: g.Coordinator,
	}
}

func (c *Console) group(q *query) (string, any, error) {
	client, err := c.admin(q)
	if err != nil {
		return "", nil, err
	}
	defer client.Close()
	name := q.PathValue("group")
	if name == "" {
		name = q.URL.Query().Get("name")
	}
	g, err := readGroup(q.Context(), client, name)
	if errors.Is(err, kerr.GroupIDNotFound) {
		return "", nil, errNotFound(fmt.Sprintf("There is no group with the name %q.", name))
	}
	if err != nil {
		return "", nil, fmt.Errorf("the coordinator of the group does not answer: %w", err)
	}
	d := groupData{Row: rowOfGroup(g), Kind: g.Kind, Assignor: g.Assignor}
	lags := map[*inspect.GroupMember]int64{}
	for _, p := range g.Partitions {
		lags[p.Member] += max(p.Lag(), 0)
		if len(d.Partitions) == groupPartitionsMax {
			d.Omitted++
			continue
		}
		row := groupPartitionRow{
			Name: p.Topic + "-" + itoa(p.Partition), URL: topicURL(p.Topic) + "/" + itoa(p.Partition), Client: "none",
			Committed: offsetText(p.Committed), End: offsetText(p.End), Lag: lagText(p.Lag()),
		}
		if p.Member != nil {
			row.Client = p.Member.Client
		}
		d.Partitions = append(d.Partitions, row)
	}
	for i := range g.Members {
		m := &g.Members[i]
		partitions := 0
		m.Assigned.Each(func(string, int32) { partitions++ })
		d.Members = append(d.Members, memberRow{Client: m.Client, Host: strings.TrimPrefix(m.Host, "/"), ID: m.ID, Partitions: partitions, Lag: lagText(lags[m])})
	}
	return "Group " + name, d, nil
}

// offsetText returns an offset, or "none" if it does not exist.
func offsetText(offset int64) string {
	if offset < 0 {
		return "none"
	}
	return digits(offset)
}
