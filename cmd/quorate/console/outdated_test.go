package console

import "testing"

func TestPagesAreRenderedAgainIfTheyCanHaveChanged(t *testing.T) {
	old := &facts{maps: &topicMaps{}}
	for i, c := range []struct {
		page string
		now  *facts
		want bool
	}{
		{"overview", old, false},
		{"overview", &facts{maps: old.maps}, true},
		{"topic", &facts{maps: old.maps}, false},
		{"topic", &facts{maps: &topicMaps{}}, true},
		{"topic", &facts{maps: old.maps, problem: "no controller answers"}, true},
	} {
		if got := new(Console).isOutdated(c.page, old, c.now); got != c.want {
			t.Errorf("case %d: got %v, want %v", i, got, c.want)
		}
	}
}
