package security

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// auditLines collects the lines of an audit log.
type auditLines []auditLine

type auditLine struct {
	Principal, Result, Rule string
	Count, bytes            int
}

func (l *auditLines) Write(p []byte) (int, error) {
	line := auditLine{bytes: len(p)}
	err := json.Unmarshal(p, &line)
	*l = append(*l, line)
	return len(p), err
}

func (l auditLines) total() (n int) {
	for _, line := range l {
		n += line.Count
	}
	return n
}

// recordAudit returns an audit log whose logger has a level that would drop ordinary lines.
func recordAudit(t *testing.T) (*Audit, *auditLines) {
	lines := new(auditLines)
	a := NewAudit(slog.New(slog.NewJSONHandler(lines, &slog.HandlerOptions{Level: slog.LevelError})), time.Now, false)
	t.Cleanup(a.Flush)
	return a, lines
}

var eve = Caller{Principal: "User:eve"}

func TestAuditWritesRepetitionsAfterAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, lines := recordAudit(t)
		for range 5 {
			a.LoginRefused(eve, "PLAIN", "wrong password")
		}
		time.Sleep(auditInterval)
		synctest.Wait()
		if len(*lines) != 2 || (*lines)[0].Count != 1 || (*lines)[1].Count != 4 {
			t.Errorf("%+v, want the counts 1 and 4", *lines)
		}
	})
}

func TestAuditSeparatesListeners(t *testing.T) {
	a, lines := recordAudit(t)
	a.Refused(Caller{Listener: "HTTP"}, "TLS handshake", "plain text")
	a.Refused(Caller{Listener: "RAFT"}, "TLS handshake", "unknown authority")
	if len(*lines) != 2 {
		t.Errorf("%+v, want one line for each listener", *lines)
	}
}

// Different events cause a bounded number of bounded lines. The flood of one principal hides neither the refusals of
// others nor successful changes.
func TestAuditLimitsDifferentEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, lines := recordAudit(t)
		long := strings.Repeat("x", 1<<15)
		for i := range 1000 {
			a.Change(Caller{Principal: eve.Principal, ClientID: long}, fmt.Sprint(i), long, "", errors.New("refused"))
		}
		a.Change(Caller{Principal: "User:bob"}, "r", "", "", errors.New("refused"))
		a.Change(eve, "r", "", "", nil)
		a.Change(eve, "r", "", "", nil)
		if len(*lines) != auditEventsPerSourceMax+3 || (*lines)[0].bytes > 3*auditTextBytesMax {
			t.Errorf("%d lines, the first is %+v", len(*lines), (*lines)[0])
		}
		const principals = 3 * auditEventsMax
		for i := range principals {
			a.Refused(Caller{Principal: fmt.Sprint("User:", i)}, "r", "")
		}
		if a.Flush(); len(*lines) > 2*auditEventsMax+3 || lines.total() != 1003+principals {
			t.Errorf("%d lines count %d events", len(*lines), lines.total())
		}
	})
}
