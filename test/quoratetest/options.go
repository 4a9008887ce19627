package quoratetest

import "time"

// Option changes a cluster before it starts.
type Option func(*options)

type options struct {
	controllers, brokers int
	set                  []string
	losesData            bool
	latency              time.Duration
	seed                 uint64
}

// Brokers sets the number of brokers. The default is 3.
func Brokers(n int) Option { return func(o *options) { o.brokers = n } }

// Controllers sets the number of controllers. The default is 1. A cluster with 3 controllers continues when one of them
// is killed.
func Controllers(n int) Option { return func(o *options) { o.controllers = n } }

// LoseUnsynced makes a killed node lose a random part of the data that it has not synced, as if the machine had crashed.
func LoseUnsynced() Option { return func(o *options) { o.losesData = true } }

// Seed selects the random choices of the disks: what a crash keeps, and where [Anywhere] is. The default is 0.
func Seed(seed uint64) Option { return func(o *options) { o.seed = seed } }

// Latency makes connections and disks slower: the data of each connection and each sync of a disk need a constant time up
// to this maximum. Without latency, a request takes no virtual time, so a fault rarely happens during a request.
func Latency(max time.Duration) Option { return func(o *options) { o.latency = max } }

// Set sets a configuration key for every node, for example "log.retention.ms". docs/configuration.md lists the keys.
func Set(key, value string) Option {
	return func(o *options) { o.set = append(o.set, key+"="+value) }
}
