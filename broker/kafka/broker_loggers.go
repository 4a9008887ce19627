package kafka

import (
	"fmt"
	"log/slog"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// rootLogger is the name of the only logger of a node. Kafka's brokers also have a logger with this name.
const rootLogger = "root"

// logLevels are the levels of the logger, with Kafka's names.
var logLevels = map[string]slog.Level{"DEBUG": slog.LevelDebug, "INFO": slog.LevelInfo, "WARN": slog.LevelWarn, "ERROR": slog.LevelError}

// checkLogger returns an error if the resource is not the logger of this node, or if its level cannot be changed.
func (s *Server) checkLogger(name string) error {
	if me := strconv.Itoa(int(s.backend.Metadata.BrokerID())); name != me {
		return refused(kerr.InvalidRequest.Code, fmt.Sprintf("this is broker %s, but the request is about the logger of broker %q: ask that broker", me, controllerpb.Echo(name)))
	}
	if s.cfg.LogLevel == nil {
		return refused(kerr.InvalidRequest.Code, "the log level of this process cannot be changed")
	}
	return nil
}

// describeLogger returns the level of this node's logger (KIP-412).
func (s *Server) describeLogger(in *kmsg.DescribeConfigsRequestResource, req *kmsg.DescribeConfigsRequest) ([]kmsg.DescribeConfigsResponseResourceConfig, error) {
	if err := s.checkLogger(in.ResourceName); err != nil {
		return nil, err
	}
	level, c := s.cfg.LogLevel.Level().String(), kmsg.NewDescribeConfigsResponseResourceConfig()
	c.Name, c.Value, c.Source, c.ConfigType = rootLogger, &level, kmsg.ConfigSourceDynamicBrokerLoggerConfig, kmsg.ConfigTypeString
	c.ConfigSynonyms = []kmsg.DescribeConfigsResponseResourceConfigConfigSynonym{}
	if req.IncludeDocumentation {
		doc := "Lowest level of messages in the log of this node: DEBUG, INFO, WARN or ERROR."
		c.Documentation = &doc
	}
	return []kmsg.DescribeConfigsResponseResourceConfig{c}, nil
}

// alterLogger changes the level of this node's logger until the process ends. Deleting the level restores the one with
// which the server was created.
func (s *Server) alterLogger(r *request, in *kmsg.IncrementalAlterConfigsRequestResource, validateOnly bool) error {
	if err := s.checkLogger(in.ResourceName); err != nil {
		return err
	}
	level := s.cfg.LogLevel.Level()
	for _, c := range in.Configs {
		if c.Name != rootLogger {
			return refused(kerr.InvalidConfig.Code, fmt.Sprintf("logger %q is unknown: the only logger is %s", controllerpb.Echo(c.Name), rootLogger))
		}
		switch {
		case c.Op == kmsg.IncrementalAlterConfigOpDelete:
			level = s.firstLogLevel
		case c.Op == kmsg.IncrementalAlterConfigOpSet && c.Value != nil:
			var ok bool
			if level, ok = logLevels[*c.Value]; !ok {
				return refused(kerr.InvalidConfig.Code, fmt.Sprintf("log level %q is unknown: use DEBUG, INFO, WARN or ERROR", controllerpb.Echo(*c.Value)))
			}
		default:
			return refused(kerr.InvalidRequest.Code, "a log level can only be set or deleted")
		}
	}
	if !validateOnly {
		s.cfg.LogLevel.Set(level)
		s.cfg.Audit.Change(r.caller, r.entry.name, "log level "+level.String(), "", nil)
	}
	return nil
}
