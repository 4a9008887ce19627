package kafkatest

import (
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/security/acl"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// SetACLs replaces all ACLs.
func (b *Backend) SetACLs(entries ...acl.Entry) {
	b.mu.Lock()
	defer b.mu.Unlock()
	var records []*metadatapb.Record
	for e := range b.im.ACLs().All() {
		records = append(records, &metadatapb.Record{Kind: &metadatapb.Record_RemoveAcl{RemoveAcl: &metadatapb.RemoveAcl{Acl: image.ACLRecord(e)}}})
	}
	for _, e := range entries {
		records = append(records, &metadatapb.Record{Kind: &metadatapb.Record_Acl{Acl: image.ACLRecord(e)}})
	}
	if len(records) > 0 {
		b.replay(records...)
	}
}
