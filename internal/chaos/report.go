package chaos

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
)

// namesMax is the maximum number of partitions in one line of a report.
const namesMax = 3

// Report contains what happened in a test.
type Report struct {
	Rounds []RoundReport
	// Acknowledged is the number of records that the load has written.
	Acknowledged int
	// Level contains the resources of the nodes under load, before the first fault.
	Level Level
}

// String returns a summary of all rounds, in several lines.
func (r Report) String() string {
	tally := Tally{}
	var group, pipeline []time.Duration
	var last Level
	for _, round := range r.Rounds {
		tally.Add(round.Faults)
		if round.Level != (Level{}) {
			group, pipeline, last = append(group, round.GroupPause), append(pipeline, round.PipelinePause), round.Level
		}
	}
	if len(group) == 0 {
		return fmt.Sprintf("%v%d rounds\n", tally, len(r.Rounds))
	}
	return tally.String() +
		fmt.Sprintf("pause of commits after the last fault: consumers %s; transactions %s\n", spread(group), spread(pipeline)) +
		fmt.Sprintf("before the faults: %v\nafter the faults:  %v\n", r.Level, last) +
		fmt.Sprintf("%d rounds, %d records acknowledged\n", len(r.Rounds), r.Acknowledged)
}

// HasFaults reports whether at least one fault was injected.
func (r Report) HasFaults() bool {
	return slices.ContainsFunc(r.Rounds, func(round RoundReport) bool {
		return slices.ContainsFunc(round.Faults, func(f Injected) bool { return f.Skipped == "" })
	})
}

// spread sorts the durations, and returns their median and maximum as text.
func spread(d []time.Duration) string {
	slices.Sort(d)
	return fmt.Sprintf("median %.1fs, longest %.1fs", d[len(d)/2].Seconds(), d[len(d)-1].Seconds())
}

// RoundReport contains the faults of a round and the reactions of the cluster.
type RoundReport struct {
	Round        int
	Begun, Ended time.Time
	Faults       []Injected
	Changes      []Change
	// Recovered is set if the cluster had recovered at the time Ended.
	Recovered bool
	// LongestPause is the longest time without an acknowledged record. It is 0 without load.
	LongestPause time.Duration
	// GroupPause and PipelinePause are the longest times after the last fault in which the consumers and the pipeline
	// committed no offset of one partition, see [GroupPauseMax]. They are 0 without load.
	GroupPause, PipelinePause time.Duration
	// Level contains the resources of the nodes after the round. It is set if all checks of the load have passed.
	Level Level
}

// lastFault returns the last time at which a fault began or ended.
func (r RoundReport) lastFault() time.Time {
	times := []time.Time{r.Begun}
	for _, f := range r.Faults {
		times = append(times, f.Begun, f.Ended)
	}
	return slices.MaxFunc(times, time.Time.Compare)
}

// WriteTo writes the report as text, with one line for each fault and each reaction.
func (r RoundReport) WriteTo(w io.Writer) (int64, error) {
	type line struct {
		at   time.Time
		text string
	}
	var lines []line
	for _, f := range r.Faults {
		if f.Skipped != "" {
			lines = append(lines, line{r.Begun.Add(f.At), fmt.Sprintf("skipped  %v: %s", f.Fault, f.Skipped)})
			continue
		}
		lines = append(lines, line{f.Begun, fmt.Sprintf("fault    %v", f.Fault)})
		if !f.Ended.IsZero() {
			lines = append(lines, line{f.Ended, fmt.Sprintf("end      %v", f.Fault)})
		}
	}
	for _, c := range r.Changes {
		lines = append(lines, line{c.At, "         " + c.String()})
	}
	slices.SortStableFunc(lines, func(a, b line) int { return a.at.Compare(b.at) })
	var b strings.Builder
	fmt.Fprintf(&b, "round %d at %s\n", r.Round, r.Begun.Format("15:04:05.000"))
	for _, l := range lines {
		fmt.Fprintf(&b, "%8.3fs  %s\n", l.at.Sub(r.Begun).Seconds(), l.text)
	}
	outcome := "recovered"
	if !r.Recovered {
		outcome = "stopped; recovery is not confirmed"
	}
	fmt.Fprintf(&b, "%8.3fs  %s", r.Ended.Sub(r.Begun).Seconds(), outcome)
	if r.LongestPause > 0 {
		fmt.Fprintf(&b, "; longest pause of writes %v", r.LongestPause.Round(time.Millisecond))
	}
	if r.Level != (Level{}) {
		fmt.Fprintf(&b, "\n%11spause of commits after the last fault: consumers %.1fs, transactions %.1fs", "", r.GroupPause.Seconds(), r.PipelinePause.Seconds())
		fmt.Fprintf(&b, "\n%11s%v", "", r.Level)
	}
	b.WriteByte('\n')
	n, err := io.WriteString(w, b.String())
	return int64(n), err
}

// Change is a reaction of the cluster to faults: another leader, another ISR, or another state of a broker.
type Change struct {
	// At is the time of the decision by the clock of the active controller.
	At   time.Time
	What string
	// Partitions contains the names of the partitions that changed in the same way.
	Partitions []string
}

// String returns the change as text, for example "leader 2 -> 3: orders-0, orders-1".
func (c Change) String() string {
	if len(c.Partitions) == 0 {
		return c.What
	}
	names := c.Partitions[:min(len(c.Partitions), namesMax)]
	text := c.What + ": " + strings.Join(names, ", ")
	if more := len(c.Partitions) - len(names); more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}

// combine combines changes that happened at the same time in the same way.
func combine(changes []Change) []Change {
	slices.SortStableFunc(changes, func(a, b Change) int { return a.At.Compare(b.At) })
	type key struct {
		at   int64
		what string
	}
	var out []Change
	index := map[key]int{}
	for _, c := range changes {
		k := key{c.At.UnixNano(), c.What}
		if i, ok := index[k]; ok {
			out[i].Partitions = append(out[i].Partitions, c.Partitions...)
			continue
		}
		index[k] = len(out)
		c.Partitions = slices.Clone(c.Partitions)
		out = append(out, c)
	}
	return out
}
