package image

import "fmt"

// Unhealthy returns the reason why a partition of the topic is not healthy, or "" if it is healthy. It returns the
// first of these reasons that applies:
//
//   - The partition has no leader.
//   - The ISR is smaller than min.insync.replicas.
//   - The leader was elected uncleanly and has not reported its recovery. This is not checked for a partition with one
//     replica: the report is part of an ISR change, and the ISR of such a partition never changes.
//   - A replica is not in the ISR. This is not checked for a replica that a reassignment is adding.
//
// A partition can be healthy even if its leader is not the preferred replica.
func (im *Image) Unhealthy(topic string, p Partition) string {
	if p.Leader == NoBroker {
		return "no leader: " + im.leaderWanted(p)
	}
	if least := im.MinInsyncReplicas(topic, len(p.Replicas)); len(p.ISR) < least {
		return fmt.Sprintf("under min ISR: %d of %d in sync", len(p.ISR), least)
	}
	if p.Recovering && len(p.Replicas) > 1 {
		return fmt.Sprintf("unclean leader: broker %d has not recovered", p.Leader)
	}
	for _, id := range p.Replicas {
		if !Contains(p.ISR, id) && !Contains(p.AddingReplicas, id) {
			return fmt.Sprintf("under-replicated: broker %d %s", id, im.brokerState(id, "is not in sync"))
		}
	}
	return ""
}

// leaderWanted returns the explanation for a partition without a leader: which replicas could become the leader, and
// the state of the first one.
func (im *Image) leaderWanted(p Partition) string {
	if im.NeedsLogEnds(p) {
		switch awaited := im.AwaitedBrokers(p); {
		case !im.RecoversItself(p):
			return "the last in-sync replica has lost its log, only an unclean election can choose another one"
		case len(awaited) > 0:
			return "the recovery waits for the logs of brokers " + FormatReplicas(awaited)
		}
		return "the recovery compares the logs"
	}
	list, name := p.ISR, "ISR"
	if len(list) == 0 {
		list, name = p.ELR, "ELR"
	}
	if len(list) == 0 {
		list, name = p.LastKnownELR, "last known ELR"
	}
	if len(list) == 0 {
		return "no replica is eligible, only an unclean election can choose one"
	}
	return fmt.Sprintf("%s %s, broker %d %s", name, FormatReplicas(list), list[0], im.brokerState(list[0], "is not elected yet"))
}

func (im *Image) brokerState(id BrokerID, active string) string {
	switch b, ok := im.brokers.get(id); {
	case !ok:
		return "is not registered"
	case b.Fenced:
		return "is fenced"
	case b.InControlledShutdown:
		return "is shutting down"
	}
	return active
}
