package settings

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// byName maps every name of a setting, including synonyms, to the setting.
var byName = func() map[string]*Setting {
	index := make(map[string]*Setting)
	for _, list := range [][]Setting{Node, Topics} {
		for i := range list {
			for _, name := range list[i].Names() {
				index[name] = &list[i]
			}
		}
	}
	return index
}()

// inScope sets the scope of all settings in a list that do not define their own. It returns the list.
func inScope(scope Scope, list []Setting) []Setting {
	for i := range list {
		list[i].Scope = cmp.Or(list[i].Scope, scope)
	}
	return list
}

// Find returns the description of a configuration key by any of its names. It also finds the keys of Kafka that are
// listed only in [KafkaKeys]. For a key of one listener, the name in the description is the result of [ForListener].
func Find(name string) (*Setting, bool) {
	if s, ok := byName[name]; ok {
		return s, true
	}
	if listener, key, ok := CutListener(name); ok {
		s := *byName[key]
		s.Name, s.BrokerName, s.Synonyms = ForListener(listener, s.Name), "", nil
		return &s, true
	}
	s, ok := kafkaKey(name)
	return &s, ok
}

// WithoutEffect returns the reason why setting a key has no effect. It returns "" if the key is unknown or its class is
// not [NoEffect].
func WithoutEffect(name string) string {
	if s, ok := Find(name); ok && s.Class == NoEffect {
		return s.Why
	}
	return ""
}

// In returns the settings that exist in a scope, ordered by name. It omits settings of the class [NoEffect].
func In(scope Scope) []*Setting {
	var out []*Setting
	for _, list := range [][]Setting{Node, Topics} {
		for i := range list {
			if s := &list[i]; s.Has(scope) && s.Class != NoEffect {
				out = append(out, s)
			}
		}
	}
	slices.SortFunc(out, func(a, b *Setting) int { return strings.Compare(a.Name, b.Name) })
	return out
}

// Convert converts the value of a setting to the unit that the setting uses. The unit of value depends on the name
// under which it was set. For example, the value 7 of log.retention.hours is converted to 25200000 for retention.ms. A
// value that was set under the setting's own name is returned unchanged.
func (s *Setting) Convert(name, value string) (string, error) {
	factor := int64(1)
	switch {
	case name == s.Name:
	case strings.HasSuffix(name, ".minutes"):
		factor = 60_000
	case strings.HasSuffix(name, ".hours"):
		factor = 3_600_000
	}
	if factor == 1 {
		return value, nil
	}
	n, err := strconv.ParseInt(value, 10, 32)
	if err != nil {
		return "", fmt.Errorf("must be a whole number from %d to %d", max(s.Min, -1), 1<<31-1)
	}
	return strconv.FormatInt(max(n*factor, s.Min), 10), nil
}

// comparedMax is the maximum length of a name for which [Nearest] searches. All keys are much shorter.
const comparedMax = 249

// Nearest returns the name of the setting in a scope that is most similar to an unknown name. It returns "" if no name
// is similar.
func Nearest(name string, scope Scope) string { return NearestOf(name, NamesIn(scope), len(name)/3+1) }

// NearestOf returns the first of the known names that are most similar to name. It returns "" if each of them differs in
// at least within bytes.
func NearestOf(name string, known []string, within int) string {
	if len(name) > comparedMax {
		return ""
	}
	best := ""
	for _, k := range known {
		if d := editDistance(name, k); d < within {
			best, within = k, d
		}
	}
	return best
}

// editDistance returns the number of bytes that must be inserted, deleted or replaced to turn a into b.
func editDistance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			cost := 1
			if a[i] == b[j] {
				cost = 0
			}
			diagonal, row[j+1] = row[j+1], min(row[j+1]+1, row[j]+1, diagonal+cost)
		}
	}
	return row[len(b)]
}
