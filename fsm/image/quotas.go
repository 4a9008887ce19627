package image

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"math"
	"net/netip"
	"strconv"
	"strings"

	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// Keys of quotas. QuotaConnectionRate applies to IP addresses, all others apply to users and client ids.
const (
	QuotaProducerByteRate  = "producer_byte_rate"
	QuotaConsumerByteRate  = "consumer_byte_rate"
	QuotaRequestPercentage = "request_percentage"
	QuotaMutationRate      = "controller_mutation_rate"
	QuotaConnectionRate    = "connection_creation_rate"
)

// Types of the parts of a [QuotaEntity] in records and in the Kafka protocol.
const (
	QuotaUser     = "user"
	QuotaClientID = "client-id"
	QuotaIP       = "ip"
)

// QuotaName is one part of a [QuotaEntity]. The zero value means that the entity does not have this part.
type QuotaName struct {
	kind uint8
	name string
}

// Kinds of a QuotaName.
const (
	quotaAbsent = iota
	quotaDefault
	quotaNamed
)

// QuotaNamed returns the part that selects one user, client id or IP address.
func QuotaNamed(name string) QuotaName { return QuotaName{quotaNamed, name} }

// QuotaDefault returns the part that selects each user, client id or IP address without a quota of its own.
func QuotaDefault() QuotaName { return QuotaName{kind: quotaDefault} }

// IsZero reports whether the part is absent.
func (n QuotaName) IsZero() bool { return n.kind == quotaAbsent }

func (n QuotaName) compare(o QuotaName) int {
	return cmp.Or(cmp.Compare(n.kind, o.kind), strings.Compare(n.name, o.name))
}

// QuotaEntity selects the clients to which a quota applies (KIP-546). It has a user, a client id, both, or only an IP
// address. A user has no prefix "User:". An address has the form of [netip.Addr.String], unmapped and without a zone.
type QuotaEntity struct {
	User, ClientID, IP QuotaName
}

// QuotaEntityOf returns the entity that consists of the parts, or an error if they do not form an entity.
func QuotaEntityOf(parts []*metadatapb.QuotaEntityPart) (QuotaEntity, error) {
	var e QuotaEntity
	for _, p := range parts {
		switch to := e.Part(p.GetType()); {
		case to == nil:
			return e, fmt.Errorf("the entity type %.40q is unknown: use user, client-id or ip", p.GetType())
		case !to.IsZero():
			return e, fmt.Errorf("the entity has the type %s twice: name it once", p.GetType())
		case p.Name == nil:
			*to = QuotaDefault()
		default:
			*to = QuotaNamed(p.GetName())
		}
	}
	if len(parts) == 0 || len(parts) > 1 && !e.IP.IsZero() {
		return e, errors.New("an entity needs a user, a client-id, both, or only an ip")
	}
	if e.IP.kind == quotaNamed {
		address, err := netip.ParseAddr(e.IP.name)
		if err != nil {
			return e, fmt.Errorf("the ip %.60q is not an IP address: write it like 10.0.0.1", e.IP.name)
		}
		e.IP.name = address.Unmap().WithZone("").String()
	}
	return e, nil
}

// Part returns the field for a type such as [QuotaUser], or nil if the type is unknown.
func (e *QuotaEntity) Part(entityType string) *QuotaName {
	switch entityType {
	case QuotaUser:
		return &e.User
	case QuotaClientID:
		return &e.ClientID
	case QuotaIP:
		return &e.IP
	}
	return nil
}

// Parts returns the entity in the form of a record.
func (e QuotaEntity) Parts() []*metadatapb.QuotaEntityPart {
	var parts []*metadatapb.QuotaEntityPart
	for _, t := range []string{QuotaUser, QuotaClientID, QuotaIP} {
		switch n := e.Part(t); n.kind {
		case quotaDefault:
			parts = append(parts, &metadatapb.QuotaEntityPart{Type: t})
		case quotaNamed:
			parts = append(parts, &metadatapb.QuotaEntityPart{Type: t, Name: &n.name})
		}
	}
	return parts
}

// String returns a text such as: user="alice" client-id=default.
func (e QuotaEntity) String() string {
	var parts []string
	for _, p := range e.Parts() {
		name := "default"
		if p.Name != nil {
			name = strconv.Quote(*p.Name)
		}
		parts = append(parts, p.Type+"="+name)
	}
	return strings.Join(parts, " ")
}

// QuotaID identifies one quota of one entity.
type QuotaID struct {
	Entity QuotaEntity
	Key    string
}

func (q QuotaID) compare(o QuotaID) int {
	a, b := &q.Entity, &o.Entity
	return cmp.Or(a.User.compare(b.User), a.ClientID.compare(b.ClientID), a.IP.compare(b.IP), strings.Compare(q.Key, o.Key))
}

// Record returns the record that sets the quota, or removes it if value is nil.
func (q QuotaID) Record(value *float64) *metadatapb.Record {
	return &metadatapb.Record{Kind: &metadatapb.Record_ClientQuota{ClientQuota: &metadatapb.ClientQuota{Entity: q.Entity.Parts(), Key: q.Key, Value: value}}}
}

// ClientQuota returns the quota that is set for exactly this entity. The value is positive and finite.
func (im *Image) ClientQuota(e QuotaEntity, key string) (float64, bool) {
	return im.quotas.get(QuotaID{e, key})
}

// ClientQuotas returns all quotas, ordered by entity and key.
func (im *Image) ClientQuotas() iter.Seq2[QuotaID, float64] { return im.quotas.all() }

// ClientQuotaCount returns the number of quotas.
func (im *Image) ClientQuotaCount() int { return im.quotas.n }

func (d *Delta) setQuota(r *metadatapb.ClientQuota) error {
	e, err := QuotaEntityOf(r.Entity)
	if err != nil {
		return fmt.Errorf("ClientQuota: %w", err)
	}
	if v := r.GetValue(); r.Value != nil && (v <= 0 || math.IsNaN(v) || math.IsInf(v, 0)) {
		return fmt.Errorf("ClientQuota %v: %s is %v, which is not positive and finite", e, r.Key, v)
	}
	id := QuotaID{e, r.Key}
	if old, ok := d.quotas.get(id); ok {
		d.sum -= hashQuota(id, old)
	}
	if r.Value == nil {
		d.quotas.delete(d.gen, id)
		return nil
	}
	d.quotas.set(d.gen, id, *r.Value)
	d.sum += hashQuota(id, *r.Value)
	return nil
}

func hashQuota(id QuotaID, value float64) uint64 {
	return hash(kindQuota).text(id.Entity.String()).text(id.Key).word(math.Float64bits(value)).sum()
}
