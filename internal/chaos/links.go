package chaos

import (
	"math/rand/v2"
	"strconv"
	"time"
)

// flaps is the number of short faults of an unstable connection.
const flaps = 5

// drawLinks returns a fault of the network: e with one or more peers of the node. These are the patterns:
//   - the connection to one node, in both directions or one, continuously or repeatedly
//   - all connections of the node
//   - the connections to all controllers, or to all brokers
//   - the connections between all controllers
func (s Schedule) drawLinks(draw *rand.Rand, e Event) []Event {
	with := func(peer string) Event { e.Fault.Peer = peer; return e }
	var controllers, brokers []Event
	for _, n := range s.Nodes {
		id := strconv.Itoa(n.ID)
		switch {
		case id == e.Fault.Node:
		case n.Controller:
			controllers = append(controllers, with(id))
		default:
			brokers = append(brokers, with(id))
		}
	}
	peers := append(controllers[:len(controllers):len(controllers)], brokers...)
	side := "broker"
	if s.isController(e.Fault.Node) {
		side = "controller"
	}
	switch pattern := draw.IntN(7); {
	case len(peers) == 0 || pattern == 0:
		return shaped(side+" and everyone", with(Everyone))
	case pattern == 1 && len(controllers) > 0:
		return shaped(side+" and all controllers", controllers...)
	case pattern == 2 && len(brokers) > 0:
		return shaped(side+" and all brokers", brokers...)
	case pattern == 3 && len(controllers) > 1:
		var apart []Event
		for i, a := range s.Nodes {
			for _, b := range s.Nodes[i+1:] {
				if a.Controller && b.Controller {
					e.Fault.Node = strconv.Itoa(a.ID)
					apart = append(apart, with(strconv.Itoa(b.ID)))
				}
			}
		}
		return shaped("controllers apart", apart...)
	case pattern == 4:
		one := peers[draw.IntN(len(peers))]
		one.For = max(one.For/(2*flaps), 100*time.Millisecond)
		var repeated []Event
		for range flaps {
			repeated = append(repeated, one)
			one.At += 2 * one.For
		}
		return shaped("flapping", repeated...)
	default:
		one := peers[draw.IntN(len(peers))]
		if one.Fault.OneWay = draw.IntN(2) == 0; one.Fault.OneWay {
			return shaped("one way", one)
		}
		return shaped("two ways", one)
	}
}

// shaped sets the shape of the events and returns them.
func shaped(shape string, events ...Event) []Event {
	for i := range events {
		events[i].Shape = shape
	}
	return events
}
