package controller

import (
	"cmp"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/fsm/record"
	"github.com/quorate/quorate/internal/security/acl"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

const (
	// aclsMax limits the ACLs of a cluster.
	aclsMax = 100_000
	// similarACLsMax limits the ACLs with the same principal and resource name. An authorization reads all of them.
	similarACLsMax = 1000
	// comparisonsMax limits how often one request compares a filter with an ACL, because other requests wait meanwhile.
	comparisonsMax = 10 * aclsMax
)

// CreateAcls adds access control entries in one atomic decision. An entry that already exists succeeds without a record.
//
// Errors for one entry:
//
//	INVALID_REQUEST      the entry fails [acl.Entry.Check]
//
// Errors for the whole request:
//
//	UNSUPPORTED_VERSION  metadata.version is below 2
//	POLICY_VIOLATION     more records or bytes than one batch may have; too many ACLs in the cluster, or for one principal
//	                     and resource name. Nothing is written, so a limit never drops only the deny entries of a request.
func CreateAcls(v View, req *controllerpb.CreateAclsRequest) (Decision[*controllerpb.CreateAclsResponse], error) {
	var none Decision[*controllerpb.CreateAclsResponse]
	if err := checkSecurityRequest(v, len(req.GetAcls())); err != nil {
		return none, err
	}
	resp := &controllerpb.CreateAclsResponse{}
	var records []*metadatapb.Record
	existing, added := v.Image.ACLs(), map[acl.Entry]bool{}
	similar := map[[2]string]int{} // by principal and resource name
	for _, r := range req.GetAcls() {
		e := image.ACLOf(r)
		err := e.Check()
		resp.Results = append(resp.Results, &controllerpb.ItemResult{Error: invalid(err)})
		if err != nil || existing.Has(e) || added[e] {
			continue
		}
		key := [2]string{e.Principal, e.Name}
		if similar[key] == 0 {
			similar[key] = countSimilar(existing, e)
		}
		if similar[key]++; similar[key] > similarACLsMax {
			return none, controllerpb.Refuse(codePolicyViolation,
				"%s would have more than %d ACLs for the resource name %q: use address ranges instead of single hosts", e.Principal, similarACLsMax, e.Name)
		}
		added[e] = true
		records = append(records, &metadatapb.Record{Kind: &metadatapb.Record_Acl{Acl: image.ACLRecord(e)}})
	}
	if err := checkCount("ACLs", existing.Len()+len(records), cmp.Or(v.Limits.ACLsMax, aclsMax)); err != nil {
		return none, err
	}
	return securityDecision(v, resp, records, req.GetValidateOnly(), &resp.Records)
}

// countSimilar returns the number of entries with the principal and the resource name of e.
func countSimilar(set acl.Set, e acl.Entry) (n int) {
	f := acl.Everything()
	f.Principal, f.Name = &e.Principal, &e.Name
	for range set.Matching(f) {
		n++
	}
	return n
}

// DeleteAcls removes the entries that filters select, in one atomic decision. If several filters select an entry, the
// result of each filter contains it, and one record removes it. A filter that selects nothing succeeds.
//
// Errors for one filter:
//
//	INVALID_REQUEST      the filter fails [acl.Filter.Check]
//
// Errors for the whole request:
//
//	UNSUPPORTED_VERSION  metadata.version is below 2
//	POLICY_VIOLATION     the filters select more than one batch may have, or need too many comparisons
func DeleteAcls(v View, req *controllerpb.DeleteAclsRequest) (Decision[*controllerpb.DeleteAclsResponse], error) {
	var none Decision[*controllerpb.DeleteAclsResponse]
	if err := checkSecurityRequest(v, len(req.GetFilters())); err != nil {
		return none, err
	}
	resp := &controllerpb.DeleteAclsResponse{}
	var records []*metadatapb.Record
	var comparisons, selected, bytes int
	removed := map[acl.Entry]bool{}
	for _, message := range req.GetFilters() {
		f := image.ACLFilterOf(message)
		result := &controllerpb.DeleteAclsResult{Error: invalid(f.Check())}
		if resp.Results = append(resp.Results, result); result.Error != nil {
			continue
		}
		for e := range v.Image.ACLs().Candidates(f) {
			if comparisons++; comparisons > comparisonsMax {
				return none, controllerpb.Refuse(codePolicyViolation,
					"the %d filters need more than %d comparisons with ACLs: name a principal in each filter, or split the request", len(req.GetFilters()), comparisonsMax)
			}
			if !f.Matches(e) {
				continue
			}
			r := &metadatapb.Record{Kind: &metadatapb.Record_RemoveAcl{RemoveAcl: &metadatapb.RemoveAcl{Acl: image.ACLRecord(e)}}}
			// Repeated entries count too, because they are in the response.
			if selected, bytes = selected+1, bytes+record.Size(r); v.Limits.CheckAtomic(selected, bytes) != nil {
				return none, controllerpb.Refuse(codePolicyViolation,
					"the filters select more than the %d ACLs that fit into one batch of metadata records: use narrower filters in several requests", selected-1)
			}
			if result.Acls = append(result.Acls, image.ACLRecord(e)); !removed[e] {
				removed[e], records = true, append(records, r)
			}
		}
	}
	return securityDecision(v, resp, records, req.GetValidateOnly(), &resp.Records)
}
