package controller

import (
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/fsm/record"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// This file contains what the decisions about ACLs, users and quotas have in common.

// checkSecurityRequest checks the level of metadata.version and the number of items in a request.
func checkSecurityRequest(v View, items int) error {
	if level := v.Image.Feature(image.FeatureMetadataVersion); level < image.SecurityMetadataVersion {
		return controllerpb.Refuse(codeUnsupportedVersion,
			"ACLs, users and quotas do not exist at level %d of metadata.version: upgrade all nodes, then finalize metadata.version %[2]d "+
				"with `quorate feature upgrade metadata.version=%[2]d`", level, image.SecurityMetadataVersion)
	}
	return v.Limits.CheckAtomic(items, 0)
}

// checkCount returns POLICY_VIOLATION if the cluster would have too many objects of a kind.
func checkCount(what string, n, limit int) error {
	if n > limit {
		return controllerpb.Refuse(codePolicyViolation, "the cluster would have %d %s, the limit is %d: delete some first", n, what, limit)
	}
	return nil
}

// securityDecision returns the atomic decision that writes the records. With validateOnly, the decision writes nothing,
// and the records are stored in dryRun without their secret fields.
func securityDecision[R any](v View, response R, records []*metadatapb.Record, validateOnly bool, dryRun *[]*metadatapb.Record) (Decision[R], error) {
	if err := v.Limits.CheckAtomic(len(records), sizeOf(records)); err != nil {
		return Decision[R]{}, err
	}
	if validateOnly {
		for _, r := range records {
			record.Redact(r)
		}
		*dryRun, records = records, nil
	}
	return Decision[R]{Atomic: true, Records: records, Response: response}, nil
}

// invalid returns INVALID_REQUEST with the text of err, or nil if err is nil.
func invalid(err error) *controllerpb.Error {
	if err == nil {
		return nil
	}
	return controllerpb.NewError(codeInvalidRequest, "%v", err)
}

// needsSecurityVersion reports whether a record needs [image.SecurityMetadataVersion].
func needsSecurityVersion(r *metadatapb.Record) bool {
	switch r.GetKind().(type) {
	case *metadatapb.Record_Acl, *metadatapb.Record_RemoveAcl, *metadatapb.Record_ClientQuota,
		*metadatapb.Record_ScramCredential, *metadatapb.Record_RemoveScramCredential, *metadatapb.Record_ClusterSecret:
		return true
	}
	for _, l := range r.GetRegisterBroker().GetListeners() {
		if l.GetSecurityProtocol() != "" {
			return true
		}
	}
	return false
}
