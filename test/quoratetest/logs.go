package quoratetest

import (
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
)

// logBytesMax limits the memory for log lines. Older lines are removed first.
const logBytesMax = 8 << 20

// logs keeps the log lines of all nodes until the end of the test.
type logs struct {
	mu      sync.Mutex
	lines   []logLine
	bytes   int
	removed int
}

type logLine struct {
	text string
	node *member // nil for a line about a fault
}

// logger returns a logger for one run of a node. It writes nothing after ended was set, because a killed process does
// not log either.
func (l *logs) logger(m *member, ended *atomic.Bool) *slog.Logger {
	return slog.New(slog.NewTextHandler(writerFunc(func(line []byte) (int, error) {
		if !ended.Load() {
			l.add(logLine{string(line), m})
		}
		return len(line), nil
	}), nil))
}

// note adds a line about a fault.
func (l *logs) note(message string, args ...any) {
	l.logger(nil, new(atomic.Bool)).Info(message, args...)
}

// writerFunc implements io.Writer. slog calls it once for each line.
type writerFunc func(line []byte) (int, error)

func (f writerFunc) Write(line []byte) (int, error) { return f(line) }

func (l *logs) add(line logLine) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, line)
	for l.bytes += len(line.text); l.bytes > logBytesMax; l.removed++ {
		l.bytes -= len(l.lines[0].text)
		l.lines = l.lines[1:]
	}
}

// of returns the lines of a node.
func (l *logs) of(m *member) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	var text strings.Builder
	for _, line := range l.lines {
		if line.node == m {
			text.WriteString(line.text)
		}
	}
	return text.String()
}

// writeTo writes all lines to w.
func (l *logs) writeTo(w io.Writer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	fmt.Fprintf(w, "logs of the cluster's nodes, without %d older lines:\n", l.removed)
	for _, line := range l.lines {
		_, _ = io.WriteString(w, line.text)
	}
}
