package node

import (
	"context"
	"strings"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/datadir"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/node"
	"github.com/quorate/quorate/internal/settings"
)

// This file keeps the released names whose code has moved to internal/node and internal/datadir.

type (
	// Config is a node's configuration.
	Config = node.Config
	// ConfigError is an error in a configuration.
	ConfigError = node.ConfigError
	// DirectoryError is an error about a data directory.
	DirectoryError = node.DirectoryError
	// FormatOptions are the inputs of Format.
	FormatOptions = node.FormatOptions
	// Identity is the content of meta.properties.
	Identity = datadir.Identity
	// InitialController is a voter of a new cluster's first Raft configuration.
	InitialController = node.InitialController
	// Lock is the lock of this process on a data directory.
	Lock = datadir.Lock
	// OptionsError is an error about options of Format that contradict each other or the configuration.
	OptionsError = node.OptionsError
	// Readiness returns the reason why a node is not ready, and a message for the operator.
	Readiness = node.Readiness
	// RecoverOptions are the parameters of Recover.
	RecoverOptions = node.RecoverOptions
	// RecoverResult is the result of a recovery.
	RecoverResult = node.RecoverResult
	// Role is the controller or the broker role of a node.
	Role = node.Role
	// Setting is a key with its value and source.
	Setting = node.Setting
	// Sources are the sources of a node's configuration.
	Sources = node.Sources
)

// The roles, and the names of the listeners.
const (
	Controller    = node.Controller
	Broker        = node.Broker
	KafkaListener = node.KafkaListener
	GRPCListener  = node.GRPCListener
	RaftListener  = node.RaftListener
	HTTPListener  = node.HTTPListener
)

// ErrNotFormatted is wrapped by errors about a directory without meta.properties.
var ErrNotFormatted = datadir.ErrNotFormatted

// AcquireLock locks a formatted data directory and writes the pid of this process into it.
func AcquireLock(e *env.Env, dir string) (*Lock, error) { return datadir.AcquireLock(env.OrOS(e), dir) }

// Address returns the listener's address as host:port.
func Address(l image.Listener) string { return node.Address(l) }

// CheckIdentity reads the identity of the configured data directory, and compares it with c and clusterID.
func CheckIdentity(files env.FS, c *Config, clusterID string) (Identity, error) {
	return node.CheckIdentity(files, c, clusterID)
}

// DirectoryErrorf returns a [*DirectoryError] with a formatted message.
func DirectoryErrorf(format string, args ...any) error { return node.DirectoryErrorf(format, args...) }

// FinishRecovery completes an interrupted recovery in a data directory that the caller has locked.
func FinishRecovery(e *env.Env, dir string) error { return datadir.FinishRecovery(env.OrOS(e), dir) }

// Format prepares the configured data directory and returns its identity. A nil e means the operating system.
func Format(e *env.Env, o FormatOptions) (Identity, error) { return node.Format(env.OrOS(e), o) }

// KeyOfVariable returns the key that an environment variable sets.
func KeyOfVariable(variable string) (key string, ok bool) { return node.KeyOfVariable(variable) }

// Load reads a configuration. The precedence is: --set, the environment, the file, the default.
func Load(fs env.FS, s Sources) (c *Config, warnings []string, err error) { return node.Load(fs, s) }

// OfDisk converts err into a [*DirectoryError] if the disk caused it.
func OfDisk(err error) (*DirectoryError, bool) { return node.OfDisk(err) }

// ParseInitialControllers parses a list in the form NODE@host:port:DIRECTORYID,…
func ParseInitialControllers(v string) ([]InitialController, error) {
	return node.ParseInitialControllers(v)
}

// RandomUUID returns a random id whose text does not start with a dash.
func RandomUUID() image.UUID { return datadir.RandomUUID() }

// ReadIdentity reads a data directory's meta.properties.
func ReadIdentity(files env.FS, dir string) (Identity, error) {
	return datadir.ReadIdentity(files, dir)
}

// Recover restores the metadata after the permanent loss of a majority of the controllers.
func Recover(ctx context.Context, e *env.Env, o RecoverOptions) (RecoverResult, error) {
	return node.Recover(ctx, env.OrOS(e), o)
}

// RunningPid returns the pid of the process that uses a data directory, or 0 if no process uses it.
func RunningPid(files env.FS, dir string) (int, error) { return datadir.RunningPid(files, dir) }

// IsKey reports whether name is a configuration key.
//
// Deprecated: [Load] refuses unknown keys.
func IsKey(name string) bool {
	_, ok := settings.Find(name)
	return ok
}

// VariableOf returns the environment variable that sets a key, for example QUORATE_NODE_ID for node.id.
//
// Deprecated: Use [KeyOfVariable], which converts in the other direction.
func VariableOf(key string) string {
	return "QUORATE_" + strings.ToUpper(strings.ReplaceAll(key, ".", "_"))
}
