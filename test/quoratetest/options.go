package quoratetest

import (
	"time"

	"github.com/quorate/quorate/internal/cluster"
	"github.com/quorate/quorate/internal/security/certs"
)

// Option changes a cluster before it starts.
type Option func(*options)

type options struct {
	controllers, brokers *int // nil means the default
	combined             int
	set                  []func(cluster.Node) []string // each returns settings of a node
	secure               bool
	tls                  certs.Directory // of a secure cluster
	http                 bool            // the nodes have HTTP listeners
	losesData            bool            // a killed node loses data that is not synced
	latency              time.Duration
	seed                 uint64
}

func (o options) shape() cluster.Shape {
	s := cluster.Shape{Controllers: 1, Brokers: 3}
	if o.combined != 0 {
		s = cluster.Shape{Combined: o.combined}
	}
	if o.controllers != nil {
		s.Controllers = *o.controllers
	}
	if o.brokers != nil {
		s.Brokers = *o.brokers
	}
	return s
}

// Brokers sets the number of brokers. The default is 3.
func Brokers(n int) Option { return func(o *options) { o.brokers = &n } }

// Controllers sets the number of controllers. The default is 1. A cluster with 3 controllers continues when one of them
// is killed.
func Controllers(n int) Option { return func(o *options) { o.controllers = &n } }

// Combined starts n nodes that are both controller and broker. They have the ids 1 to n. The cluster has no other nodes,
// unless [Brokers] or [Controllers] adds some.
func Combined(n int) Option { return func(o *options) { o.combined = n } }

// Secure turns on TLS between all nodes, SASL_SSL with SCRAM-SHA-512 for Kafka clients, and ACLs, as `quorate dev --secure`
// does. Clients get their credentials from [Cluster.ClientOptions] or [Cluster.User].
func Secure() Option { return func(o *options) { o.secure = true } }

// LoseUnsynced makes a killed node lose a random part of the data that it has not synced, as if the machine had crashed.
func LoseUnsynced() Option { return func(o *options) { o.losesData = true } }

// Seed selects the random choices of the disks: what a crash keeps, and where [Anywhere] is. The default is 0.
func Seed(seed uint64) Option { return func(o *options) { o.seed = seed } }

// Latency makes connections and disks slower: the data of each connection and each sync of a disk need a constant time up
// to this maximum. Without latency, a request takes no virtual time, so a fault rarely happens during a request.
func Latency(max time.Duration) Option { return func(o *options) { o.latency = max } }

// Set sets a configuration key for every node, for example "log.retention.ms". docs/configuration.md lists the keys.
// The nodes read files whose names end in .pem from the real disk.
func Set(key, value string) Option {
	return func(o *options) {
		o.set = append(o.set, func(cluster.Node) []string { return []string{key + "=" + value} })
	}
}
