package controller

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/security/acl"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// quotasMax limits the quotas of a cluster.
const quotasMax = 100_000

// AlterClientQuotas sets and removes quotas in one atomic decision (KIP-546). Setting the current value and removing a
// quota that is not set succeed without a record.
//
// Errors for one entity:
//
//	INVALID_REQUEST      the entity is invalid or occurs twice; a key does not exist for the entity or occurs twice; a
//	                     value is not positive, is too large, or has a fraction although it counts bytes or connections
//
// Errors for the whole request:
//
//	UNSUPPORTED_VERSION  metadata.version is below 2
//	POLICY_VIOLATION     more records or bytes than one batch may have; too many quotas in the cluster
func AlterClientQuotas(v View, req *controllerpb.AlterClientQuotasRequest) (Decision[*controllerpb.AlterClientQuotasResponse], error) {
	var none Decision[*controllerpb.AlterClientQuotasResponse]
	if err := checkSecurityRequest(v, len(req.GetEntities())); err != nil {
		return none, err
	}
	copies := map[image.QuotaEntity]int{}
	for _, c := range req.GetEntities() {
		if e, err := image.QuotaEntityOf(c.GetEntity()); err == nil {
			copies[e]++
		}
	}
	resp := &controllerpb.AlterClientQuotasResponse{}
	var records []*metadatapb.Record
	quotas := v.Image.ClientQuotaCount()
	for _, c := range req.GetEntities() {
		e, err := image.QuotaEntityOf(c.GetEntity())
		if err == nil {
			err = checkQuotaChanges(e, c.GetChanges(), copies[e])
		}
		if resp.Results = append(resp.Results, &controllerpb.ItemResult{Error: invalid(err)}); err != nil {
			continue
		}
		for _, change := range c.GetChanges() {
			switch old, exists := v.Image.ClientQuota(e, change.GetKey()); {
			case old == change.GetValue(): // both are 0 if a missing quota is removed
				continue
			case !exists:
				quotas++
			case change.Value == nil:
				quotas--
			}
			records = append(records, image.QuotaID{Entity: e, Key: change.GetKey()}.Record(change.Value))
		}
	}
	if err := checkCount("quotas", quotas, cmp.Or(v.Limits.QuotasMax, quotasMax)); err != nil {
		return none, err
	}
	return securityDecision(v, resp, records, req.GetValidateOnly(), &resp.Records)
}

// checkQuotaChanges checks the changes of one entity. copies is how often the request contains the entity.
func checkQuotaChanges(e image.QuotaEntity, changes []*controllerpb.QuotaChange, copies int) error {
	for _, p := range e.Parts() {
		if err := acl.CheckName(p.GetType(), p.GetName()); p.Name != nil && err != nil {
			return err
		}
	}
	if copies > 1 {
		return fmt.Errorf("the entity %v occurs %d times in the request: name it once", e, copies)
	}
	keys := []string{image.QuotaProducerByteRate, image.QuotaConsumerByteRate, image.QuotaRequestPercentage, image.QuotaMutationRate}
	largest := int64(math.MaxInt64)
	if !e.IP.IsZero() {
		keys, largest = []string{image.QuotaConnectionRate}, math.MaxInt32
	}
	for i, c := range changes {
		switch key, value := c.GetKey(), c.GetValue(); {
		case !slices.Contains(keys, key):
			return fmt.Errorf("the entity %v has no quota %q: use %s", e, controllerpb.Echo(key), strings.Join(keys, ", "))
		case slices.ContainsFunc(changes[:i], func(o *controllerpb.QuotaChange) bool { return o.GetKey() == key }):
			return fmt.Errorf("%s occurs twice for the entity %v: name it once", key, e)
		case c.Value == nil:
		case math.IsNaN(value) || value <= 0 || value > float64(largest):
			return fmt.Errorf("%s is %v: use a value above 0 and up to %d, or remove the quota", key, value, largest)
		case value != math.Trunc(value) && key != image.QuotaRequestPercentage && key != image.QuotaMutationRate:
			return fmt.Errorf("%s is %v: use a whole number", key, value)
		}
	}
	return nil
}
