package loglimit

import (
	"log/slog"
	"slices"
	"sync"
	"time"
)

// keysMax is the maximum number of different keys that are logged in one interval.
const keysMax = 256

// textBytesMax limits each text in a line, because it may come from a peer.
const textBytesMax = 1024

// overflow replaces the key of an event if its key is new and the Logger already has keysMax keys.
const overflow = "\x00overflow"

// Logger logs events with the same key at most once in an interval. The key is a string that the caller chooses, for
// example from the kind of event and the peer.
type Logger struct {
	logger   *slog.Logger
	now      func() time.Time
	interval time.Duration

	mu     sync.Mutex
	events map[string]*event
}

// event counts the events with one key.
type event struct {
	logged time.Time // time of the last log line
	left   int       // lines omitted since then
}

// New returns a Logger that writes to logger. now returns the current time.
func New(logger *slog.Logger, now func() time.Time, interval time.Duration) *Logger {
	return &Logger{logger: logger, now: now, interval: interval, events: make(map[string]*event)}
}

// Warn logs a warning, unless a warning with the same key was logged less than one interval ago. The key should
// identify the kind of event and the peer. Long strings and errors among args are shortened.
func (l *Logger) Warn(key, msg string, args ...any) {
	left, ok := l.Allow(key)
	if !ok {
		return
	}
	args = slices.Clone(args)
	for i, arg := range args {
		if err, ok := arg.(error); ok {
			arg = err.Error()
		}
		if text, ok := arg.(string); ok && len(text) > textBytesMax {
			args[i] = text[:textBytesMax] + "..."
		}
	}
	if left > 0 {
		args = append(args, "repeated", left)
	}
	l.logger.Warn(msg, args...)
}

// Allow reports whether an event with this key may be logged now. left is the number of events with the key that were
// omitted since the last log line.
func (l *Logger) Allow(key string) (left int, ok bool) {
	now := l.now()
	l.mu.Lock()
	defer l.mu.Unlock()
	e := l.events[key]
	if e == nil && len(l.events) >= keysMax {
		if l.expire(now); len(l.events) >= keysMax {
			key = overflow
			e = l.events[key]
		}
	}
	if e == nil {
		l.events[key] = &event{logged: now}
		return 0, true
	}
	if now.Sub(e.logged) < l.interval {
		e.left++
		return 0, false
	}
	left = e.left
	e.logged, e.left = now, 0
	return left, true
}

// expire removes the keys whose last log line is at least one interval old.
func (l *Logger) expire(now time.Time) {
	for key, e := range l.events {
		if now.Sub(e.logged) >= l.interval {
			delete(l.events, key)
		}
	}
}
