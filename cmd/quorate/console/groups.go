package console

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/quorate/quorate/cmd/quorate/inspect"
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

// admin returns a client for the Kafka listeners of the brokers. Only brokers know the groups.
func (c *Console) admin(f *facts) (*kadm.Client, error) {
	if f.status == nil {
		return nil, errUnavailable(f.problem)
	}
	var seeds []string
	for _, b := range f.status.Brokers {
		if a := inspect.Address(b.GetRegistration(), "KAFKA"); a != "" && !b.GetRegistration().GetFenced() {
			seeds = append(seeds, a)
		}
	}
	if len(seeds) == 0 {
		return nil, errUnavailable("No broker is in service, and only brokers know the groups.")
	}
	c.kafkaMu.Lock()
	defer c.kafkaMu.Unlock()
	if key := strings.Join(seeds, ","); c.kafka == nil || c.kafkaSeeds != key {
		if c.kafka != nil {
			c.kafka.Close()
		}
		client, err := kgo.NewClient(
			kgo.ClientID("quorate-console"), kgo.SeedBrokers(seeds...), kgo.DisableClientMetrics(), kgo.RetryTimeout(readTimeout),
			kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) {
				return c.cfg.Env.Network.Dial(ctx, address)
			}),
		)
		if err != nil {
			return nil, err
		}
		c.kafka, c.kafkaSeeds = client, key
	}
	return kadm.NewClient(c.kafka), nil
}

func (c *Console) groups(q *query) (string, any, error) {
	if d, ok := q.memo.data.(groupsData); ok && q.facts.at.Before(q.memo.until) {
		return "Groups", d, nil
	}
	begin := c.cfg.Env.Now()
	client, err := c.admin(q.facts)
	if err != nil {
		return "", nil, err
	}
	listed, err := client.ListGroups(q.Context())
	if err != nil && len(listed) == 0 {
		return "", nil, fmt.Errorf("the brokers do not return the groups: %w", err)
	}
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

func readGroup(ctx context.Context, client *kadm.Client, name string) (*inspect.Group, error) {
	g, err := inspect.DescribeGroup(ctx, client, name)
	if err == nil {
		err = g.ReadOffsets(ctx, client)
	}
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
	client, err := c.admin(q.facts)
	if err != nil {
		return "", nil, err
	}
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
