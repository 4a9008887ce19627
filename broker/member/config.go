package member

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"time"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/quorum/client"
	"github.com/quorate/quorate/quorum/env"
)

// Config configures a Member. Client, Dir, Pool and Listeners are required.
type Config struct {
	// Client connects to the controllers. Each member needs its own, and the caller closes it after Run has returned. In a
	// secure cluster it needs the certificate of a broker with this ID.
	Client *client.Client
	// ID is the broker id. It must be unique among all nodes of the cluster.
	ID image.BrokerID
	// Dir is the data directory. Run creates and locks it. The Store must keep its data below Dir, because the files of the
	// member show whether this data is complete. They are named member.json, pid, *-checkpoint and .*.
	Dir string
	// Pool is the name of the pool. The member gets replicas only of the topics that were created in this pool.
	Pool string
	// Listeners are the addresses at which the program serves. The program must listen on the first one before it calls
	// Run. If this address refuses TCP connections, the controller moves the leaderships without waiting for SessionTimeout.
	Listeners []image.Listener
	// Rack is used to spread the replicas of a partition. Empty means no rack.
	Rack string

	// HeartbeatInterval is the time between two heartbeats. It must be less than half of SessionTimeout. Default 2 s, or a
	// quarter of a shorter SessionTimeout.
	HeartbeatInterval time.Duration
	// SessionTimeout should equal broker.session.timeout.ms of the controllers. Default 9 s.
	SessionTimeout time.Duration
	// LagTimeMax is the time after which a follower that has not caught up leaves the ISR. Default 30 s.
	LagTimeMax time.Duration
	// ShutdownWaitMax limits how long Run waits until the controller has moved the leaderships. Default 30 s.
	ShutdownWaitMax time.Duration

	// Env replaces the file system and the clock in tests. Nil and nil fields mean those of the operating system. The member
	// detects a power loss by a change of the file /proc/sys/kernel/random/boot_id.
	Env *env.Env
	// Logger receives changes of the state, and failures. Nil means no log.
	Logger *slog.Logger
}

const (
	defaultHeartbeatInterval = 2 * time.Second
	defaultSessionTimeout    = 9 * time.Second
	defaultLagTimeMax        = 30 * time.Second
	defaultShutdownWaitMax   = 30 * time.Second
)

// poolName repeats the rule of the controller, so that an invalid name is never written into the data directory.
var poolName = regexp.MustCompile(`^[A-Za-z0-9._-]{0,64}$`)

func (c Config) withDefaults() Config {
	c.SessionTimeout = cmp.Or(c.SessionTimeout, defaultSessionTimeout)
	c.HeartbeatInterval = cmp.Or(c.HeartbeatInterval, min(defaultHeartbeatInterval, c.SessionTimeout/4))
	c.LagTimeMax = cmp.Or(c.LagTimeMax, defaultLagTimeMax)
	c.ShutdownWaitMax = cmp.Or(c.ShutdownWaitMax, defaultShutdownWaitMax)
	c.Listeners = slices.Clone(c.Listeners)
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler)).With("broker", int32(c.ID))
	system := env.OS("")
	e := *cmp.Or(c.Env, system)
	if e.FS == nil {
		e.FS = system.FS
	}
	if e.Clock == nil {
		e.Clock = system.Clock
	}
	c.Env = &e
	return c
}

// validate returns an error that names each invalid field. The defaults must have been applied.
func (c *Config) validate() error {
	var errs []error
	require := func(ok bool, format string, args ...any) {
		if !ok {
			errs = append(errs, fmt.Errorf("member: "+format, args...))
		}
	}
	require(c.Client != nil, "Client is nil; create one with client.New")
	require(c.ID >= 0, "ID must be at least 0, is %d", c.ID)
	require(c.Dir != "", "Dir is empty; name the data directory")
	require(c.Pool != "", "Pool is empty, but the default pool is for Kafka brokers; choose a name, and create the topics in that pool")
	require(poolName.MatchString(c.Pool) && c.Pool != "default", `Pool is %q; use up to 64 of the characters A-Z, a-z, 0-9, '.', '_' and '-', and not "default"`, c.Pool)
	require(len(c.Listeners) > 0, "Listeners is empty; name at least one address at which the program serves")
	for i, l := range c.Listeners {
		require(l.Name != "" && l.Host != "" && l.Port > 0, "listener %q has host %q and port %d: it needs a name, a host and a port", l.Name, l.Host, l.Port)
		require(!slices.ContainsFunc(c.Listeners[:i], func(o image.Listener) bool { return o.Name == l.Name }), "Listeners has %s twice", l.Name)
	}
	require(c.HeartbeatInterval > 0 && c.SessionTimeout > 2*c.HeartbeatInterval,
		"HeartbeatInterval must be more than 0 and less than half of SessionTimeout (%v), is %v", c.SessionTimeout, c.HeartbeatInterval)
	require(c.LagTimeMax >= time.Millisecond, "LagTimeMax must be at least 1ms, is %v", c.LagTimeMax)
	require(c.ShutdownWaitMax > 0, "ShutdownWaitMax must not be negative, is %v", c.ShutdownWaitMax)
	return errors.Join(errs...)
}
