package inspect

import (
	"maps"
	"slices"
)

// PoolStatus describes the brokers of one pool.
type PoolStatus struct {
	Name       string // empty for the default pool
	Registered int
	Fenced     []int32
	// Leaders is the number of partitions that the brokers lead.
	Leaders int
}

// Pools returns the pools that have brokers, ordered by name. It returns none if all brokers are in the default pool.
func (s *Status) Pools() []PoolStatus {
	byName := map[string]PoolStatus{}
	for _, b := range s.Brokers {
		r := b.GetRegistration()
		p := byName[r.GetPool()]
		p.Name, p.Registered, p.Leaders = r.GetPool(), p.Registered+1, p.Leaders+int(b.GetLeaders())
		if r.GetFenced() {
			p.Fenced = append(p.Fenced, r.GetBrokerId())
		}
		byName[p.Name] = p
	}
	if byName[""].Registered == len(s.Brokers) {
		return nil
	}
	var pools []PoolStatus
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		pools = append(pools, byName[name])
	}
	return pools
}
