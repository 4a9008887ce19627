package kafka

import (
	"regexp"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// softwareNameBytesMax limits the name and the version of a client library. Each connection stores them for log lines.
const softwareNameBytesMax = 255

var softwareName = regexp.MustCompile(`^[a-zA-Z0-9](?:[a-zA-Z0-9\-.]*[a-zA-Z0-9])?$`)

// isSoftwareName reports whether s is a valid name or version of a client library (KIP-511).
func isSoftwareName(s string) bool {
	return len(s) <= softwareNameBytesMax && softwareName.MatchString(s)
}

// apiVersions returns the APIs that this listener serves, ordered by key (KIP-35).
//
// From version 3 on, the response also contains the feature levels that this broker supports, and the levels that are
// finalized in its metadata image (KIP-584). A client name or version that violates KIP-511 causes INVALID_REQUEST.
//
// Clients that use version 3 reject a feature whose supported range starts at 0, so their responses omit such features
// (KAFKA-17011).
func (s *Server) apiVersions(r *request) {
	req := r.body.(*kmsg.ApiVersionsRequest)
	resp := response[*kmsg.ApiVersionsResponse](r)
	resp.ApiKeys = []kmsg.ApiVersionsResponseApiKey{}
	if r.version >= 3 && !(isSoftwareName(req.ClientSoftwareName) && isSoftwareName(req.ClientSoftwareVersion)) {
		resp.ErrorCode = kerr.InvalidRequest.Code
		r.reply(resp)
		return
	}
	for i := range s.table.entries {
		resp.ApiKeys = append(resp.ApiKeys, s.table.entries[i].advertise())
	}
	if r.version >= 3 {
		s.addFeatures(r, resp)
	}
	r.reply(resp)
}

func (s *Server) addFeatures(r *request, resp *kmsg.ApiVersionsResponse) {
	for _, f := range supportedFeatures() {
		if f.Min == 0 && r.version < 4 {
			continue
		}
		k := kmsg.NewApiVersionsResponseSupportedFeature()
		k.Name, k.MinVersion, k.MaxVersion = f.Name, int16(f.Min), int16(f.Max)
		resp.SupportedFeatures = append(resp.SupportedFeatures, k)
	}
	im := s.backend.Metadata.Image()
	resp.FinalizedFeaturesEpoch = int64(im.Offset())
	for _, f := range finalizedFeatures(im) {
		k := kmsg.NewApiVersionsResponseFinalizedFeature()
		k.Name, k.MinVersionLevel, k.MaxVersionLevel = f.Name, int16(f.Min), int16(f.Max)
		resp.FinalizedFeatures = append(resp.FinalizedFeatures, k)
	}
}

// answerTooNew responds to an ApiVersions request with a version that this broker does not know. The response has the
// error UNSUPPORTED_VERSION, the supported versions of ApiVersions, and the format of version 0, which every client can
// read. The client then repeats the request with a supported version. The body of the request is not decoded.
func answerTooNew(_ *Server, r *request) {
	resp := kmsg.NewPtrApiVersionsResponse()
	resp.SetVersion(0)
	resp.ErrorCode = kerr.UnsupportedVersion.Code
	resp.ApiKeys = []kmsg.ApiVersionsResponseApiKey{r.entry.advertise()}
	r.reply(resp)
}

func (e *entry) advertise() kmsg.ApiVersionsResponseApiKey {
	k := kmsg.NewApiVersionsResponseApiKey()
	k.ApiKey, k.MinVersion, k.MaxVersion = e.key, e.advertisedMin, e.max
	return k
}
