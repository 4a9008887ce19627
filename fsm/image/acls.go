package image

import (
	"fmt"
	"math"

	"github.com/quorate/quorate/internal/security/acl"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// ACLs returns the access control entries of the cluster.
func (im *Image) ACLs() acl.Set { return im.acls }

// ACLOf returns the entry in a record. It does not check the entry.
func ACLOf(r *metadatapb.Acl) acl.Entry {
	return acl.Entry{
		Type: Narrow[acl.ResourceType](r.GetResourceType()), Name: r.GetResourceName(), Pattern: Narrow[acl.PatternType](r.GetPatternType()),
		Principal: r.GetPrincipal(), Host: r.GetHost(),
		Operation: Narrow[acl.Operation](r.GetOperation()), Permission: Narrow[acl.Permission](r.GetPermission()),
	}
}

// ACLRecord returns the record that adds an entry to an image.
func ACLRecord(e acl.Entry) *metadatapb.Acl {
	return &metadatapb.Acl{
		ResourceType: metadatapb.AclResourceType(e.Type), ResourceName: e.Name, PatternType: metadatapb.AclPatternType(e.Pattern),
		Principal: e.Principal, Host: e.Host,
		Operation: metadatapb.AclOperation(e.Operation), Permission: metadatapb.AclPermission(e.Permission),
	}
}

// ACLFilterOf returns the filter in a request. It does not check the filter.
func ACLFilterOf(f *controllerpb.AclFilter) acl.Filter {
	if f == nil {
		return acl.Filter{}
	}
	return acl.Filter{
		Type: Narrow[acl.ResourceType](f.ResourceType), Name: f.ResourceName, Pattern: Narrow[acl.PatternType](f.PatternType),
		Principal: f.Principal, Host: f.Host,
		Operation: Narrow[acl.Operation](f.Operation), Permission: Narrow[acl.Permission](f.Permission),
	}
}

// ACLFilterMessage returns a filter in the form of a request.
func ACLFilterMessage(f acl.Filter) *controllerpb.AclFilter {
	return &controllerpb.AclFilter{
		ResourceType: metadatapb.AclResourceType(f.Type), ResourceName: f.Name, PatternType: metadatapb.AclPatternType(f.Pattern),
		Principal: f.Principal, Host: f.Host,
		Operation: metadatapb.AclOperation(f.Operation), Permission: metadatapb.AclPermission(f.Permission),
	}
}

// Narrow converts the value of a protobuf enumeration to an 8-bit enumeration of the Kafka protocol. A value that does
// not fit becomes 0, which means unknown. A plain conversion could turn it into a valid value.
func Narrow[To ~int8, From ~int32](v From) To {
	if v < math.MinInt8 || v > math.MaxInt8 {
		return 0
	}
	return To(v)
}

func (d *Delta) addACL(r *metadatapb.Acl) error {
	e := ACLOf(r)
	if !e.Concrete() || d.acls.Has(e) {
		return fmt.Errorf("the ACL %v is invalid or already exists", e)
	}
	d.acls = d.acls.With(e)
	d.sum += hashACL(e)
	return nil
}

func (d *Delta) removeACL(r *metadatapb.RemoveAcl) error {
	e := ACLOf(r.GetAcl())
	if !d.acls.Has(e) {
		return fmt.Errorf("RemoveAcl: %v does not exist", e)
	}
	d.acls = d.acls.Without(e)
	d.sum -= hashACL(e)
	return nil
}

func hashACL(e acl.Entry) uint64 {
	h := hash(kindACL).word(uint64(e.Type)).text(e.Name).word(uint64(e.Pattern)).text(e.Principal).text(e.Host)
	return h.word(uint64(e.Operation)).word(uint64(e.Permission)).sum()
}
