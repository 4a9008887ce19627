// Package node runs one node: it reads the configuration, checks the data directory and starts the roles.
//
// # Purpose
//
// The package reads server.properties. It checks that the data directory was formatted for this node and cluster, and
// that no other process uses the directory. Then it runs the controller, the broker, or both in one process.
//
// # Usage
//
// [Load] returns a [Config] from file, environment and --set. [Config.Settings] returns each value with its source.
// [Format] prepares a data directory. [Start] starts a node; [Run] also waits for its end. The root package is the
// public form of these. The console and the faults of a supervisor are passed in with [Adjust].
//
// # Guarantees
//
// Format creates a completely formatted directory or none: it writes everything into a temporary directory, which it
// renames at the end. Run changes nothing in a directory that is not formatted, belongs to another cluster or node, or
// is in use. Every error is one line that contains the next step.
//
// # Goroutines
//
// Load and Format start no goroutines. Node.Wait returns when the goroutines of the node have ended. If a call to the
// disk hangs, it returns earlier, and the directory stays locked until that call has returned.
package node
