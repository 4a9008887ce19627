package loglimit_test

import (
	"bytes"
	"log/slog"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/env/faultenv"
	"github.com/quorate/quorate/internal/loglimit"
)

func TestRecurringEventIsLoggedOnceInAnInterval(t *testing.T) {
	var out bytes.Buffer
	clock := faultenv.NewClock()
	l := loglimit.New(slog.New(slog.NewTextHandler(&out, nil)), clock.Now, time.Minute)
	lines := func() int {
		defer out.Reset()
		return strings.Count(out.String(), "\n")
	}
	for range 3 {
		l.Warn("a", "refused", "host", "a")
	}
	l.Warn("b", "refused", "host", "b")
	if n := lines(); n != 2 {
		t.Errorf("%d lines for two keys, want 2", n)
	}
	clock.Jump(time.Minute)
	l.Warn("a", "refused", "host", "a")
	if !strings.Contains(out.String(), "repeated=2") {
		t.Errorf("after the interval: %q, want the number of suppressed lines", out.String())
	}
	lines()

	// A peer that sends new keys all the time must not cause unlimited memory or log lines.
	for i := range 10_000 {
		l.Warn("peer "+strconv.Itoa(i), "refused")
	}
	if n := lines(); n != 256 {
		t.Errorf("%d lines in one interval, want one for each of 255 keys, and one for all others", n)
	}
	clock.Jump(time.Minute)
	l.Warn("new", "refused")
	if n := lines(); n != 1 {
		t.Errorf("%d lines for a new key after the interval, want 1", n)
	}
}

func TestLongTextsAreShortened(t *testing.T) {
	var out bytes.Buffer
	loglimit.New(slog.New(slog.NewTextHandler(&out, nil)), time.Now, time.Minute).Warn("a", "refused", "clientId", strings.Repeat("x", 1<<15))
	if n := strings.Count(out.String(), "x"); n != 1024 {
		t.Errorf("the line contains %d bytes of the text, want 1024", n)
	}
}
