// Package cluster plans the nodes of a cluster on one machine, and decides what each fault does to them.
//
// # Purpose
//
// `quorate dev` runs a cluster as processes, and package quoratetest runs it in memory. Both runners take all decisions
// from this package, so a test in memory and an experiment with processes behave in the same way.
//
// # Usage
//
// [Shape.Plan] returns the ids, roles and addresses of the nodes, and [Plan.Settings] returns the configuration of one:
//
//	plan, err := cluster.Shape{Controllers: 3, Brokers: 3}.Plan(clusterID, address)
//
// [Faults.Apply] returns the faults that are in effect after a new one, and the actions that the runner must take:
//
//	step, err := faults.Apply(faults.Nodes(plan, runs), chaos.Fault{Kind: chaos.Kill, Node: "1"}, 0)
//
// [Faults.Links] and [Faults.Disk] return the rules for the network and the disks. Package runner has the steps of both
// runners that need files or requests.
//
// # Guarantees
//
// The package is pure: it reads no clock, file or random source, and no function changes its arguments. A refused fault
// changes nothing.
//
// # Goroutines
//
// The package starts none. A runner applies one fault at a time.
package cluster
