package logend_test

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/logend"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// parse reads logs that are separated by spaces. A digit is a record with this leader epoch, and "." is one that retention
// has removed. "_" is a record that a power loss has removed. "|" is the high watermark, and "#" starts a damaged end. "m"
// marks a member, "d" other damage, and "u" an unusable log.
func parse(t *testing.T, text string) (logs []logend.Log) {
	for i, word := range strings.Fields(text) {
		l := logend.Log{Broker: image.BrokerID(i + 1), LogEnd: &controllerpb.LogEnd{}}
		offset, damagedFrom := int64(0), int64(-1)
		for _, c := range word {
			switch c {
			case 'm':
				l.Member = true
			case 'u':
				l.Unusable = true
			case 'd':
				l.Damaged = true
			case '#':
				l.Damaged, damagedFrom = true, offset
			case '|':
				l.HighWatermark = offset
			case '_':
				offset++
			default:
				if n := len(l.Epochs); c != '.' && (n == 0 || l.Epochs[n-1] != c-'0') {
					l.Epochs, l.EpochStartOffsets = append(l.Epochs, c-'0'), append(l.EpochStartOffsets, offset)
				}
				offset++
				l.EndOffset = offset
			}
		}
		if damagedFrom >= 0 {
			l.DamagedEnd = l.EndOffset - damagedFrom
		}
		if err := logend.Check(l.LogEnd); err != nil {
			t.Fatal(word, err)
		}
		logs = append(logs, l)
	}
	return logs
}

func TestBestAndLoss(t *testing.T) {
	for _, c := range []struct {
		name, logs string
		best       image.BrokerID
		first, end int64
	}{
		{"the longest member", "m00| m00|0 m0_|", 2, 0, 0},
		{"a replica that had left the ISR has the only copy", "00|00 m00__| 00|", 1, 0, 0},
		{"a higher epoch that does not extend the member", "0|111 m0|0", 2, 0, 0},
		{"a higher epoch that extends the member", "0|01 m0|0", 1, 0, 0},
		{"a high watermark decides between diverging logs", "0|11 00| m0|", 2, 0, 0},
		{"also that of a short log", "0|0111 00|0 m0| 000_|", 2, 3, 4},
		{"otherwise the epoch decides", "0|00 0|1 m0|", 2, 0, 0},
		{"records from before an unclean election", "0000| 02| m0|", 2, 2, 4},
		{"a member wins a tie", "00| m00|", 2, 0, 0},
		{"a damaged end does not count", "m0#000| 00|", 2, 2, 4},
		{"a damaged end loses a tie", "m00#00| 00|", 2, 2, 4},
		{"damage loses a tie", "md00| 00|", 2, 0, 0},
		{"whole records before a damaged end count", "m000#0| 00|", 1, 0, 0},
		{"an old directory", "u0000| m00|", 2, 0, 0},
		{"an empty log", "| m0|", 2, 0, 0},
		{"every log is short", "m0___| 00_|", 2, 2, 4},
		{"retention has emptied the member", "m...| 00| ..1|11", 3, 0, 0},
		{"uncommitted records below the start of the member", "m...| 0|0000", 1, 0, 0},
		{"retention has emptied the best log", "m0|0 ....|", 2, 0, 0},
		{"compaction has moved the start of an epoch", "0011| m003333|", 2, 0, 0},
		{"without a member", "00|0 00|1", 2, 0, 0},
	} {
		logs := parse(t, c.logs)
		best, ok := logend.Best(logs)
		if first, end := logend.Loss(logs, best); !ok || best.Broker != c.best || first != c.first || end != c.end {
			t.Errorf("%s (%s): broker %d loses %d up to %d, want broker %d, %d up to %d", c.name, c.logs, best.Broker, first, end, c.best, c.first, c.end)
		}
	}
	if _, ok := logend.Best(parse(t, "u00| mu0|")); ok {
		t.Error("an unusable log was chosen")
	}
}

// Members start with all committed records. Each replica may have uncommitted records of its own epoch, and loses an end.
func TestBestKeepsWhatMembersHave(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		committed := "0011335"[:r.IntN(8)]
		var words, records []string
		for i := range 3 {
			member, own := i == 0 || r.IntN(2) == 0, committed
			if !member {
				own = own[:r.IntN(len(own)+1)]
			}
			own += strings.Repeat(string(rune('6'+i)), r.IntN(3))
			own = own[:len(own)-r.IntN(min(3, len(own)+1))]
			records, words = append(records, own), append(words, map[bool]string{true: "m"}[member]+"|"+own)
		}
		logs := parse(t, strings.Join(words, " "))
		r.Shuffle(len(logs), func(i, j int) { logs[i], logs[j] = logs[j], logs[i] })
		best, _ := logend.Best(logs)
		if slices.ContainsFunc(logs, func(l logend.Log) bool {
			own := records[l.Broker-1]
			return l.Member && !strings.HasPrefix(records[best.Broker-1], own[:min(len(own), len(committed))])
		}) {
			t.Fatalf("committed %s, logs %v: broker %d", committed, words, best.Broker)
		}
	}
}

func TestCheckRefusesImpossibleLogs(t *testing.T) {
	for _, l := range []*controllerpb.LogEnd{
		nil, {EndOffset: -1}, {HighWatermark: -1}, {EndOffset: 1, DamagedEnd: 2}, {EndOffset: 1, Epochs: []int32{0}},
		{EndOffset: 1, Epochs: []int32{0}, EpochStartOffsets: []int64{1}}, {EndOffset: 9, Epochs: []int32{1, 0}, EpochStartOffsets: []int64{0, 1}},
		{EndOffset: 99, Epochs: make([]int32, 33), EpochStartOffsets: make([]int64, 33)},
	} {
		if logend.Check(l) == nil {
			t.Errorf("%v is accepted", l)
		}
	}
}
