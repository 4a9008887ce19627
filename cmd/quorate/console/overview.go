package console

import (
	"fmt"
	"strings"

	"github.com/quorate/quorate/cmd/quorate/inspect"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// heartbeatLateMs is the age of a heartbeat from which on the console shows it. Brokers send one every 2 seconds by
// default.
const heartbeatLateMs = 3000

// badge is a state of a node. The page shows the text with an icon and a color for the level.
type badge struct {
	Level string // ok, warn, bad or idle
	Text  string
}

type overviewData struct {
	Problems    []problem
	Insecure    string // the insecure listeners, or empty
	Figures     []figure
	Controllers []controllerRow
	Brokers     []brokerRow
	Faults      bool // whether the rows have buttons for faults
	Events      []eventRow
}

// problem is something that needs attention.
type problem struct {
	Text, Command string
	Page          link // a page that shows more, or empty
}

// figure is a number at the top of the page.
type figure struct {
	Name, Value, Detail string
	Level               string
}

type controllerRow struct {
	ID    int32
	State badge
	Lag   string
	Disk  disk
	Self  bool

	Buttons []button
}

type brokerRow struct {
	ID                int32
	State             badge
	Leaders, Replicas int32
	// Share is the number of leaders in percent of the largest number on any broker.
	Share int
	Disk  disk
	Rack  string
	Pool  string
	Self  bool

	Buttons []button
}

// disk is the use of a disk. Used is in percent.
type disk struct {
	Text  string
	Used  int
	Level string
}

func (c *Console) overview(q *query) (string, any, error) {
	s := q.facts.status
	if s == nil {
		return "Overview", overviewData{Problems: []problem{{Text: q.facts.problem, Command: "quorate quorum status"}}}, nil
	}
	d := overviewData{Figures: figures(s), Insecure: s.InsecureText(), Faults: q.faults != nil}
	for _, p := range s.Attention {
		d.Problems = append(d.Problems, problem{Text: p.Problem, Command: p.Command, Page: pageOf(p.Command)})
	}
	disks := map[int32]disk{}
	for _, x := range s.Disks {
		disks[x.Node] = diskOf(x)
	}
	for _, n := range s.Quorum.Nodes {
		d.Controllers = append(d.Controllers, controllerRow{ID: n.ID, State: controllerBadge(&s.Quorum, n), Lag: lagText(s.Quorum.Lag(n)), Disk: disks[n.ID], Self: int(n.ID) == c.cfg.NodeID, Buttons: q.faults.buttons(int(n.ID))})
	}
	most := int32(1)
	for _, b := range s.Brokers {
		most = max(most, b.GetLeaders())
	}
	for _, b := range s.Brokers {
		r := b.GetRegistration()
		d.Brokers = append(d.Brokers, brokerRow{
			ID: r.GetBrokerId(), State: brokerBadge(b), Leaders: b.GetLeaders(), Replicas: b.GetReplicas(), Share: int(100 * b.GetLeaders() / most),
			Disk: disks[r.GetBrokerId()], Rack: r.GetRack(), Pool: r.GetPool(), Self: int(r.GetBrokerId()) == c.cfg.NodeID,
			Buttons: q.faults.buttons(int(r.GetBrokerId())),
		})
	}
	d.Events = c.latest(q)
	return "Overview", d, nil
}

func figures(s *inspect.Status) []figure {
	level := func(good bool, otherwise string) string {
		if good {
			return "ok"
		}
		return otherwise
	}
	voters, answering, _ := s.Voters()
	active := "none is active"
	if s.Quorum.Active >= 0 {
		active = fmt.Sprintf("%d is active", s.Quorum.Active)
	}
	fenced := len(s.Fenced())
	p := s.Partitions
	var states []string
	for _, n := range []struct {
		count int
		text  string
	}{{p.Leaderless, "without a leader"}, {p.UnderReplicated, "under-replicated"}, {p.Moving, "moving"}} {
		if n.count > 0 {
			states = append(states, digits(int64(n.count))+" "+n.text)
		}
	}
	partitions := figure{"Partitions", digits(int64(p.Total)), "all in sync", "ok"}
	if len(states) > 0 {
		partitions.Detail, partitions.Level = strings.Join(states, ", "), level(p.Leaderless == 0, "bad")
		if p.Leaderless == 0 && p.UnderReplicated > 0 {
			partitions.Level = "warn"
		}
	}
	out := []figure{
		{"Controllers", fmt.Sprintf("%d of %d", answering, voters), active, level(answering == voters && s.Quorum.Active >= 0, "warn")},
		{"Brokers", fmt.Sprintf("%d of %d", len(s.Brokers)-fenced, len(s.Brokers)), "in service", level(fenced == 0, "warn")},
		partitions,
	}
	if d, ok := s.Fullest(); ok {
		out = append(out, figure{"Free disk space", inspect.Size(d.Free), fmt.Sprintf("on node %d, the fullest", d.Node), level(diskOf(d).Level != "warn", "warn")})
	}
	return out
}

// pageOf returns the page of the console that shows the same as a command.
func pageOf(command string) link {
	if strings.HasPrefix(command, "quorate topic describe --unhealthy") {
		return link{"Show the partitions", "/topics?unhealthy=1"}
	}
	return link{}
}

func controllerBadge(q *inspect.Quorum, n inspect.Controller) badge {
	switch {
	case n.ID == q.Active && n.Answers():
		return badge{"ok", "active"}
	case !n.Answers():
		return badge{"bad", "does not answer"}
	case n.State == "follower" || n.State == "leader":
		return badge{"ok", "standby"}
	}
	return badge{"warn", n.State}
}

func brokerBadge(b *controllerpb.BrokerDescription) badge {
	r, age := b.GetRegistration(), b.GetLastHeartbeatMs()
	late := ""
	if age >= heartbeatLateMs {
		late = ", last heartbeat " + inspect.Duration(age/1000*1000) + " ago"
	}
	switch {
	case r.GetFenced():
		return badge{"bad", "fenced" + late}
	case r.GetInControlledShutdown():
		return badge{"warn", "shutting down"}
	case late != "":
		return badge{"warn", "in service" + late}
	}
	return badge{"ok", "in service"}
}

func lagText(lag int64) string {
	if lag < 0 {
		return "unknown"
	}
	return digits(lag)
}

func diskOf(d inspect.Disk) disk {
	if d.Size == 0 {
		return disk{}
	}
	out := disk{Text: inspect.Size(d.Free) + " free", Used: int(100 - 100*d.Free/d.Size), Level: "ok"}
	if out.Used > 90 {
		out.Level = "warn"
	}
	return out
}
