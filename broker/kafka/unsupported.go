package kafka

import (
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// unsupported returns an entry for an API that this listener does not serve. Requests of the API are answered with
// UNSUPPORTED_VERSION. The result is nil if the Kafka protocol has no such key, because the format of the response is
// unknown then.
func unsupported(key int16) *entry {
	req := kmsg.RequestForKey(key)
	if req == nil {
		return nil
	}
	return &entry{key: key, name: apiName(key), max: req.MaxVersion(), handle: (*Server).refuseUnsupported}
}

// apiName returns the name of an API, or its key as text if the Kafka protocol has no such API.
func apiName(key int16) string {
	if name := kmsg.NameForKey(key); name != "Unknown" {
		return name
	}
	return strconv.Itoa(int(key))
}

// refuseUnsupported answers a request of an API that is not served with UNSUPPORTED_VERSION. It closes the connection
// only if the response of the API has no field for an error.
func (s *Server) refuseUnsupported(r *request) {
	s.warnOf(r, "this node does not serve the API")
	if resp, ok := errorResponse(r.body, kerr.UnsupportedVersion.Code); ok {
		r.reply(resp)
		return
	}
	r.hangUp(reasonUnknownKey)
}

// warnOf logs why a request is refused, at most once per warnInterval for each client and API.
func (s *Server) warnOf(r *request, why string) {
	host := r.caller.Host()
	s.warnings.Warn(strings.Join([]string{r.entry.name, host, r.clientID}, " "), "kafka request refused", "api", r.entry.name, "version", r.version,
		"peer", host, "clientId", r.clientID, "reason", why)
}
