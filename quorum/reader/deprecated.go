package reader

import (
	"context"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/reader"
	"github.com/quorate/quorate/internal/security"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// This file keeps the names of release 0.1.0. The code has moved to internal/reader.

type (
	// Server implements the gRPC service ReaderApi.
	Server = reader.Server
	// LogSource is implemented by a Source that also has the metadata log.
	LogSource = reader.LogSource
	// Heard describes the last heartbeat of a broker.
	Heard = reader.Heartbeat
)

// AtWaitMax limits the wait for the image at a metadata offset.
const AtWaitMax = reader.AtWaitMax

// Nothing is the value of Heard for a broker without a known heartbeat.
var Nothing = reader.NoHeartbeat

// Source is the node whose metadata a Server reads.
type Source interface {
	// Read returns an image that meets the options.
	Read(ctx context.Context, options *controllerpb.ReadOptions) (*image.Image, error)
	// ReadAt returns the image at a metadata offset.
	ReadAt(ctx context.Context, offset image.MetadataOffset) (*image.Image, error)
	// Heard returns the last heartbeat of a broker, or Nothing.
	Heard(id image.BrokerID) Heard
	// Status returns the state of the node.
	Status() *controllerpb.NodeStatusResponse
	// Settings returns the node's configuration.
	Settings() Settings
	// Wait waits until the node has the requested metadata offset.
	Wait(ctx context.Context, request *controllerpb.WaitMetadataRequest) (image.MetadataOffset, error)
}

// Settings is the configuration of a node. A Server calls only Static: it has its own list of keys and defaults.
type Settings interface {
	// Keys returns the keys of topics or of brokers.
	Keys(metadatapb.ResourceType) []string
	// Static returns the value in the node's configuration file.
	Static(key string) (value string, ok bool)
	// Default returns the default value.
	Default(key string) (value string, ok bool)
}

// New returns a server that reads from source.
func New(source Source) *Server {
	if current, ok := source.(reader.Source); ok {
		return reader.New(current)
	}
	if log, ok := source.(LogSource); ok {
		return reader.New(struct {
			adapter
			LogSource
		}{adapter{source}, log})
	}
	return reader.New(adapter{source})
}

// adapter implements [reader.Source].
type adapter struct{ Source }

func (a adapter) LastHeartbeat(id image.BrokerID) Heard { return a.Heard(id) }
func (a adapter) Setting(name string) (string, bool)    { return a.Settings().Static(name) }
func (adapter) Authorizer() *security.Authorizer        { return nil }
