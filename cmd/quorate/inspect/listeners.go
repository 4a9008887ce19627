package inspect

import (
	"fmt"
	"strings"

	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// Exposure lists the listeners of a node that other machines can use without authentication.
type Exposure struct {
	Node      int32
	Listeners []string
}

// InsecureListeners returns the names of the listeners that other machines can use without authentication.
func InsecureListeners(listeners []*controllerpb.ListenerStatus) (names []string) {
	for _, l := range listeners {
		if l.GetInsecure() {
			names = append(names, l.GetName())
		}
	}
	return names
}

// InsecureText describes the insecure listeners of all nodes in one line. It returns "" if there are none.
func (s *Status) InsecureText() string {
	var parts []string
	nodes := map[string][]int32{}
	for _, e := range s.Insecure {
		names := strings.Join(e.Listeners, ",")
		if nodes[names] == nil {
			parts = append(parts, names)
		}
		nodes[names] = append(nodes[names], e.Node)
	}
	for i, names := range parts {
		parts[i] = fmt.Sprintf("%s on node %s", names, IDs(nodes[names]))
	}
	return strings.Join(parts, "; ")
}
