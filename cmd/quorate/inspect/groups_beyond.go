package inspect

import (
	"context"
	"fmt"
	"regexp"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// groupsPerRequest limits the groups whose offsets are read in one request.
const groupsPerRequest = 500

// AddGroupsBeyondLosses adds a problem for each group that has committed an offset beyond the new end of a partition in
// s.Lost. New records get the lost offsets, so the group would skip them. After an error, some groups may be missing.
func (s *Status) AddGroupsBeyondLosses(ctx context.Context, client *kadm.Client) error {
	listed, failed := client.ListGroups(ctx)
	named, more := 0, 0
	for names := range slices.Chunk(listed.Groups(), groupsPerRequest) {
		fetched := client.FetchManyOffsets(ctx, names...)
		for _, group := range names {
			if err := fetched[group].Err; err != nil {
				failed = err
			}
			for _, p := range s.Lost {
				committed, ok := fetched[group].Fetched.Lookup(p.Topic, p.Partition)
				i := slices.IndexFunc(p.Losses, func(l *metadatapb.Loss) bool { return isBeyond(committed.Offset, l) })
				switch {
				case !ok || committed.Err != nil || i < 0:
				case named == lossesNamedMax:
					more++
				default:
					named++
					end := p.Losses[i].GetFirstOffset()
					s.Attention = append(s.Attention, Problem{
						fmt.Sprintf("group %q has committed offset %d of %v, whose log ended at %d after the loss: it may skip new records", group, committed.At, p, end),
						fmt.Sprintf("quorate group reset-offsets %s --topic %s:%d --to-offset %d", shellWord(group), p.Topic, p.Partition, end),
					})
				}
			}
		}
	}
	if more > 0 {
		s.Attention = append(s.Attention, Problem{fmt.Sprintf("more committed offsets beyond the end of a log: %d", more), "quorate group list"})
	}
	return failed
}

// isBeyond reports whether a consumer has committed an offset after it read lost records. If the offset has no leader epoch,
// a consumer that has read the new records at these offsets cannot be distinguished.
func isBeyond(committed kadm.Offset, l *metadatapb.Loss) bool {
	if committed.LeaderEpoch >= 0 {
		return committed.At > l.GetFirstOffset() && committed.LeaderEpoch < l.GetLeaderEpoch()
	}
	return committed.At > l.GetFirstOffset() && committed.At <= l.GetEndOffset()
}

var plainWord = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9_.:@-]*$`)

// shellWord returns the name of a group for a command that an operator may paste. Any client can choose the name, so a name
// that a shell would interpret is replaced.
func shellWord(name string) string {
	if plainWord.MatchString(name) {
		return name
	}
	return "GROUP"
}
