package console

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/chaos"
)

// slowDisk is the delay of each write and sync after a click on the button for a slow disk.
const slowDisk = 200 * time.Millisecond

// faultState is the answer to GET /faults.
type faultState struct {
	Nodes  []chaos.Node  `json:"nodes"`
	Faults []chaos.Fault `json:"faults"`
}

// button injects a fault. Fault is the body of the request POST /faults.
type button struct {
	Text, Label string // Label is the text for screen readers, who may not see the row of the button
	Fault       string
}

// response keeps a response in memory.
type response struct {
	header http.Header
	code   int
	body   bytes.Buffer
}

func (r *response) Header() http.Header         { return r.header }
func (r *response) WriteHeader(code int)        { r.code = code }
func (r *response) Write(b []byte) (int, error) { return r.body.Write(b) }

// readFaults returns the nodes and faults of the cluster, if the page was requested with the right token. Otherwise it
// returns nil. Browsers send the token only with the requests of the script.
func (c *Console) readFaults(r *http.Request) *faultState {
	token := r.Header.Get(TokenHeader)
	if c.cfg.Faults == nil || token == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(r.Context(), readTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, FaultsPath, nil)
	if err != nil {
		return nil
	}
	request.Header.Set(TokenHeader, token)
	answer := &response{header: http.Header{}, code: http.StatusOK}
	c.cfg.Faults.ServeHTTP(answer, request)
	state := &faultState{}
	if answer.code != http.StatusOK || json.Unmarshal(answer.body.Bytes(), state) != nil {
		return nil
	}
	return state
}

func newButton(text, label string, f chaos.Fault) button {
	b, err := json.Marshal(f)
	if err != nil {
		panic(err) // a Fault has only strings and numbers
	}
	return button{text, label, string(b)}
}

// buttons returns the buttons for the process of a node. Without faults or for an unknown node it returns nil.
func (s *faultState) buttons(id int) []button {
	if s == nil {
		return nil
	}
	i := slices.IndexFunc(s.Nodes, func(n chaos.Node) bool { return n.ID == id })
	if i < 0 {
		return nil
	}
	node := strconv.Itoa(id)
	on := func(text string, kind chaos.Kind) button {
		return newButton(text, text+" node "+node, chaos.Fault{Kind: kind, Node: node})
	}
	switch s.Nodes[i].State {
	case chaos.Ended:
		return []button{on("Restart", chaos.Restart)}
	case chaos.Paused:
		return []button{on("Resume", chaos.Resume), on("Kill", chaos.Kill)}
	}
	return []button{on("Kill", chaos.Kill), on("Pause", chaos.Pause)}
}

// linkFaults contains the faults between two nodes of which the user selects one. A click on a connection injects it.
var linkFaults = []linkFault{
	{"cut", "Cut", chaos.Fault{Kind: chaos.Cut}},
	{"one-way", "Cut from row to column", chaos.Fault{Kind: chaos.Cut, OneWay: true}},
	{"delay", "Delay by 0.2 s", chaos.Fault{Kind: chaos.Delay, Delay: 200 * time.Millisecond}},
	{"drop", "Drop repeatedly", chaos.Fault{Kind: chaos.Drop}},
}

type linkFault struct {
	Name, Text string
	fault      chaos.Fault
}

type faultsData struct {
	Known  bool // whether the browser has sent the right token
	Kinds  []linkFault
	Kind   linkFault // the selected one
	Nodes  []faultNode
	Active []activeFault
	Heal   button
	Events []eventRow
}

type faultNode struct {
	ID      int
	Role    string
	State   badge
	Process []button
	Disk    []button
	Links   []faultLink // to all nodes, in the same order as the rows
}

// faultLink is the connection between two nodes. Its button injects a fault or heals it. Button is nil in cells without
// a connection.
type faultLink struct {
	Faulty bool
	Button *button
}

type activeFault struct {
	Text string
	End  button
}

func (c *Console) faults(q *query) (string, any, error) {
	s := q.faults
	if s == nil {
		return "Faults", faultsData{}, nil
	}
	d := faultsData{Known: true, Heal: newButton("Heal everything", "End all faults", chaos.Fault{Kind: chaos.Heal})}
	d.Kinds, d.Kind = linkFaults, linkFaults[0]
	for _, k := range linkFaults {
		if k.Name == q.URL.Query().Get("link") {
			d.Kind = k
		}
	}
	for _, f := range s.Faults {
		if undo, ok := f.Undo(); ok {
			d.Active = append(d.Active, activeFault{faultText(f), newButton("End", "End the fault: "+faultText(f), undo)})
		}
	}
	for _, n := range s.Nodes {
		node := strconv.Itoa(n.ID)
		row := faultNode{ID: n.ID, Role: roleOf(n), State: s.badge(n), Process: s.buttons(n.ID)}
		if n.State != chaos.Ended {
			row.Process = append(row.Process, s.cutButton(node),
				newButton("Wipe", "Restart node "+node+" without its data", chaos.Fault{Kind: chaos.Wipe, Node: node}))
		}
		if slices.ContainsFunc(s.Faults, func(f chaos.Fault) bool {
			return f.Node == node && (f.Kind == chaos.SlowDisk || f.Kind == chaos.FullDisk)
		}) {
			row.Disk = []button{newButton("Heal", "Heal the disk of node "+node, chaos.Fault{Kind: chaos.Heal, Node: node})}
		} else if n.State == chaos.Running {
			row.Disk = []button{
				newButton("Slow", "Make the disk of node "+node+" slow", chaos.Fault{Kind: chaos.SlowDisk, Node: node, Delay: slowDisk}),
				newButton("Full", "Fill the disk of node "+node, chaos.Fault{Kind: chaos.FullDisk, Node: node}),
			}
		}
		for _, peer := range s.Nodes {
			row.Links = append(row.Links, s.link(n.ID, peer.ID, d.Kind))
		}
		d.Nodes = append(d.Nodes, row)
	}
	d.Events = c.latest(q)
	return "Faults", d, nil
}

// link returns the cell for the connection from node a to node b. Without a direction, each connection has one cell.
func (s *faultState) link(a, b int, k linkFault) faultLink {
	if a == b || a < b && !k.fault.OneWay {
		return faultLink{}
	}
	node, peer := strconv.Itoa(a), strconv.Itoa(b)
	from := func(f chaos.Fault, node, peer string) bool {
		return f.Node == node && (f.Peer == peer || f.Peer == chaos.Everyone)
	}
	i := slices.IndexFunc(s.Faults, func(f chaos.Fault) bool {
		return from(f, node, peer) || from(f, peer, node) && !(f.OneWay && k.fault.OneWay)
	})
	if i >= 0 {
		undo, _ := s.Faults[i].Undo()
		b := newButton(string(s.Faults[i].Kind), "Heal the connection: "+faultText(s.Faults[i]), undo)
		return faultLink{true, &b}
	}
	f := k.fault
	f.Node, f.Peer = node, peer
	button := newButton("ok", "Inject the fault: "+faultText(f), f)
	return faultLink{Button: &button}
}

func roleOf(n chaos.Node) string {
	var roles []string
	if n.Controller {
		roles = append(roles, "controller")
	}
	if n.Broker {
		roles = append(roles, "broker")
	}
	return strings.Join(roles, " and ")
}

// cutOff returns the fault that cuts all connections of a node.
func cutOff(node string) chaos.Fault {
	return chaos.Fault{Kind: chaos.Cut, Node: node, Peer: chaos.Everyone}
}

// cutButton returns the button that cuts a node off, or that reconnects it.
func (s *faultState) cutButton(node string) button {
	if undo, _ := cutOff(node).Undo(); slices.Contains(s.Faults, cutOff(node)) {
		return newButton("Reconnect", "Reconnect node "+node, undo)
	}
	return newButton("Cut off", "Cut node "+node+" off from all others", cutOff(node))
}

// badge returns the state of a node. It is green only if no fault names the node.
func (s *faultState) badge(n chaos.Node) badge {
	node := strconv.Itoa(n.ID)
	switch {
	case n.State == chaos.Ended:
		return badge{"bad", string(n.State)}
	case n.State == chaos.Paused:
		return badge{"warn", string(n.State)}
	case slices.Contains(s.Faults, cutOff(node)):
		return badge{"bad", "cut off"}
	case slices.ContainsFunc(s.Faults, func(f chaos.Fault) bool { return f.Node == node || f.Peer == node }):
		return badge{"warn", "has a fault"}
	}
	return badge{"ok", string(n.State)}
}

// faultText returns a fault in words, for example "cut the connection between 1 and 2".
func faultText(f chaos.Fault) string {
	text := string(f.Kind)
	switch {
	case f.Peer == "":
		text += " node " + f.Node
	case f.Peer == chaos.Everyone && f.OneWay:
		text += " all data from node " + f.Node
	case f.Peer == chaos.Everyone:
		text += " all connections of node " + f.Node
	case f.OneWay:
		text += " the data from " + f.Node + " to " + f.Peer
	default:
		text += " the connection between " + f.Node + " and " + f.Peer
	}
	if f.Delay > 0 {
		text += " by " + f.Delay.String()
	}
	return text
}
