package security

import "github.com/quorate/quorate/internal/security/acl"

// httpRights contains a row for each pattern of the HTTP listener, in the syntax of http.ServeMux.
var httpRights = map[string]Rights{
	"GET /livez":  {Open: true},
	"GET /readyz": {Open: true},
	// A sample with the label topic or group also needs the right on that resource.
	"GET /metrics":      {Cluster: cluster(acl.Describe), Topic: acl.Describe, Group: acl.Describe},
	"GET /debug/pprof/": {Cluster: cluster(acl.Alter), Administrative: true},
	// The supervisor of quorate dev also checks its token.
	"/faults": {Cluster: cluster(acl.Alter), Administrative: true},
	// The console shows the metadata of all topics, like DumpImage. Its pages of groups also need the rights on the group
	// and its topics.
	"/": {Cluster: cluster(acl.Describe, acl.DescribeConfigs), Topic: acl.Describe, Group: acl.Describe},
}
