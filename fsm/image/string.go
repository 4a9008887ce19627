package image

import (
	"fmt"
	"strings"
)

// String returns the registration as one line in a fixed format.
func (b Broker) String() string {
	var s strings.Builder
	fmt.Fprintf(&s, "broker %d epoch=%d registered=%d", b.ID, b.Epoch, b.RegistrationOffset)
	if b.Fenced {
		s.WriteString(" fenced")
	}
	if b.InControlledShutdown {
		fmt.Fprintf(&s, " controlled-shutdown=%d", b.ControlledShutdownOffset)
	}
	if b.ForeignLogs {
		s.WriteString(" foreign-logs")
	}
	s.WriteString(poolText(b.Pool))
	if b.ProbeListener != "" {
		fmt.Fprintf(&s, " probe=%s", b.ProbeListener)
	}
	if b.Rack != nil {
		fmt.Fprintf(&s, " rack=%s", *b.Rack)
	}
	for _, l := range b.Listeners {
		fmt.Fprintf(&s, " %s=%s:%d", l.Name, l.Host, l.Port)
	}
	return s.String()
}

func poolText(pool string) string {
	if pool == "" {
		return ""
	}
	return " pool=" + pool
}

// String returns the pending deletion as one line in a fixed format.
func (p PendingDeletion) String() string {
	var s strings.Builder
	fmt.Fprintf(&s, "pending-deletion %s %v", p.Name, p.TopicID)
	for _, r := range p.Replicas {
		fmt.Fprintf(&s, " %d", r.Broker)
		switch {
		case r.Deleted:
			s.WriteString("(deleted)")
		case r.Failure != "":
			fmt.Fprintf(&s, "(%s)", r.Failure)
		}
	}
	return s.String()
}

// RecoveryState returns RECOVERED or RECOVERING (KIP-704).
func (p Partition) RecoveryState() string {
	if p.Recovering {
		return "RECOVERING"
	}
	return "RECOVERED"
}

// String returns the whole image as text in a fixed format. The text contains position, features, lineage, brokers,
// controllers, topics with their partitions, configs, producer ids and pending deletions. It is meant for tests and
// small images.
func (im *Image) String() string {
	var s strings.Builder
	fmt.Fprintf(&s, "offset=%d chain=%v\n", im.offset, im.chain)
	for name, level := range im.Features() {
		fmt.Fprintf(&s, "feature %s=%d\n", name, level)
	}
	if im.lineage.Number > 0 {
		fmt.Fprintln(&s, im.lineage)
	}
	for b := range im.Brokers() {
		fmt.Fprintln(&s, b)
	}
	for c := range im.Controllers() {
		fmt.Fprintf(&s, "controller %d incarnation=%v\n", c.ID, c.IncarnationID)
	}
	for c := range im.RemovedControllers() {
		fmt.Fprintf(&s, "removed controller %d directory=%v\n", c.ID, c.DirectoryID)
	}
	for t := range im.Topics() {
		fmt.Fprintf(&s, "topic %s %v%s\n", t.Name(), t.ID(), poolText(t.Pool()))
		for i, p := range t.Partitions() {
			fmt.Fprintf(&s, "  %d %v\n", i, p)
		}
	}
	for d := range im.AllDamage() {
		fmt.Fprintf(&s, "damage %v broker=%v damaged=[%v] lost=[%v] skipped=[%v]\n", d.Partition, d.Broker, d.Damaged, d.Lost, d.Skipped)
	}
	for k, v := range im.configs.all() {
		fmt.Fprintf(&s, "config %d %q %s=%s\n", k.resourceType, k.resource, k.key, v)
	}
	if im.nextProducerID > 0 {
		fmt.Fprintf(&s, "next-producer-id %d\n", im.nextProducerID)
	}
	for l := range im.Losses() {
		fmt.Fprintf(&s, "loss %v %v le=%d\n", l.Partition, l, l.LeaderEpoch)
	}
	for p := range im.PendingDeletions() {
		fmt.Fprintln(&s, p)
	}
	return s.String()
}
