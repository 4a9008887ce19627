package image

// ReportsLogEnds is a name in the features of a broker's registration. A broker that declares level 1 reports the ends of
// its logs for the unclean recovery. It describes one broker, and is never finalized for the cluster. Every release stores
// the features of a registration, so an upgrade of metadata.version needs no new registrations.
const ReportsLogEnds = "reports.log.ends"

// ComparesLogs reports whether the controller compares the logs of the partition's replicas when neither the ISR nor the
// ELR has a member (KIP-966, unclean recovery). This needs [DurabilityMetadataVersion], eligible leader replicas, and
// brokers that declare [ReportsLogEnds]. Otherwise the last known leader is elected.
func (im *Image) ComparesLogs(p Partition) bool {
	if im.Feature(FeatureMetadataVersion) < DurabilityMetadataVersion || im.Feature(FeatureEligibleLeaderReplicas) == 0 {
		return false
	}
	some := false
	for _, id := range p.Replicas {
		if b, ok := im.brokers.get(id); ok {
			if RangeOf(b.Features, ReportsLogEnds).Max < 1 {
				return false
			}
			some = true
		}
	}
	return some
}

// NeedsLogEnds reports whether the brokers must report the ends of the partition's logs now.
func (im *Image) NeedsLogEnds(p Partition) bool {
	return p.Leader == NoBroker && len(p.ISR) == 0 && len(p.ELR) == 0 && im.ComparesLogs(p)
}

// RecoversItself reports whether a partition without a leader gets one from the unclean recovery when all its brokers
// run. This is not the case if the last leader was unregistered, or has returned without its log.
func (im *Image) RecoversItself(p Partition) bool {
	return p.Leader == NoBroker && len(p.ISR) == 0 && len(p.LastKnownELR) > 0 && im.brokers.has(p.LastKnownELR[0]) && im.ComparesLogs(p)
}

// AwaitedBrokers returns the brokers for which a partition without a leader waits. These are the brokers of the ISR or
// the ELR, one of which is enough. If both lists are empty, they are all brokers with a replica that are out of service.
func (im *Image) AwaitedBrokers(p Partition) (awaited []BrokerID) {
	if p.Leader != NoBroker {
		return nil
	}
	list := With(p.ISR, p.ELR...)
	switch {
	case len(list) > 0:
	case im.RecoversItself(p):
		list = p.Replicas
	case !im.ComparesLogs(p):
		list = p.LastKnownELR
	}
	for _, id := range list {
		if b, ok := im.brokers.get(id); ok && !b.IsActive() {
			awaited = append(awaited, id)
		}
	}
	return awaited
}
