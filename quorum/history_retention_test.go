package quorum_test

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	"github.com/quorate/quorate/quorum"
	"github.com/quorate/quorate/quorum/quorumtest"
)

var namesOldest = regexp.MustCompile(`request (\d+), the oldest one`)

// After retention has removed part of the history, each old image is either unchanged or refused. The error contains
// the oldest available offset, and the image at that offset is available. This is also true after a restart.
func TestDumpAfterRetentionHasCut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := quorumtest.Start(t, quorumtest.Options{Controllers: 1, Configure: func(cfg *quorum.Config) {
			cfg.SnapshotEntries, cfg.TrailingEntries = 5, 2
			cfg.HistoryRetentionBytes = 64 << 10
		}})
		c.RegisterBroker(t, 1)
		m := c.Members[0]
		var requested []int64
		then := map[int64]string{}
		for i := range 24 {
			c.CreateTopic(t, fmt.Sprintf("topic-%d", i), 200, 1)
			at := int64(offsetOf(m))
			dump, err := dumpAt(t, c, m, at)
			if err != nil {
				t.Fatal(err)
			}
			requested, then[at] = append(requested, at), dump
			<-time.After(2 * time.Second) // until snapshots are taken
		}
		<-time.After(3 * time.Minute)
		if n := m.Node.History().Metrics().SegmentsRemoved.Load(); n == 0 {
			t.Fatal("retention has removed nothing")
		}
		if err := m.Stop(); err != nil { // removes the newest images from memory
			t.Fatal(err)
		}
		if _, err := dumpAt(t, c, m, requested[0]); err == nil {
			t.Fatal("the stopped controller has answered")
		}
		c.Run(t, m)
		c.Active(t)
		refused := 0
		for _, at := range requested {
			got, err := dumpAt(t, c, m, at)
			if err == nil {
				if got != then[at] {
					t.Errorf("the image at %d has changed", at)
				}
				continue
			}
			refused++
			named := namesOldest.FindStringSubmatch(err.Error())
			if !quorumtest.Refused(err, controllerpb.ErrorCode_ERROR_CODE_OFFSET_OUT_OF_RANGE) || named == nil {
				t.Errorf("at %d: %v", at, err)
				continue
			}
			oldest, _ := strconv.ParseInt(named[1], 10, 64)
			if got, err := dumpAt(t, c, m, oldest); err != nil || oldest <= at || then[oldest] != "" && got != then[oldest] {
				t.Errorf("at %d the error contains offset %d, and a request for that returns %v", at, oldest, err)
			}
		}
		if refused == 0 || refused == len(requested) {
			t.Errorf("%d of %d refused", refused, len(requested))
		}
	})
}

// The active controller refuses an offset above the newest one immediately. Other controllers wait for a moment,
// because they may receive it. The error contains the newest offset.
func TestDumpBeyondTheNewest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := quorumtest.Start(t, quorumtest.Options{})
		c.RegisterBroker(t, 1)
		c.CreateTopic(t, "orders", 1, 1)
		<-time.After(5 * time.Second) // until the controllers have registered
		c.SameImages(t)
		active := c.Active(t)
		newest := int64(offsetOf(active))
		for _, m := range c.Members {
			begun := time.Now()
			_, err := dumpAt(t, c, m, newest+7)
			refusedWith(t, err, controllerpb.ErrorCode_ERROR_CODE_OFFSET_OUT_OF_RANGE, fmt.Sprintf("beyond %d, the newest", newest), fmt.Sprintf("--min-offset %d", newest+7))
			if took := time.Since(begun); m == active && took > 100*time.Millisecond || took > 1500*time.Millisecond {
				t.Errorf("node %d, active %v: after %v", m.ID, m == active, took)
			}
			_, err = dumpAt(t, c, m, -7)
			refusedWith(t, err, controllerpb.ErrorCode_ERROR_CODE_INVALID_REQUEST, "offset -7", "offsets begin at 0", fmt.Sprintf("0 to %d", newest))
		}
		follower := c.Members[active.ID%3]
		got := make(chan string, 1)
		go func() {
			dump, err := dumpAt(t, c, follower, newest+2)
			got <- fmt.Sprint(dump, err)
		}()
		<-time.After(300 * time.Millisecond)
		c.CreateTopic(t, "late", 1, 1) // two records
		if text := <-got; !strings.Contains(text, `"late"`) {
			t.Errorf("a follower that receives the offset in time returns %q", text)
		}
	})
}
