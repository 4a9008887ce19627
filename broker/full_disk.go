package broker

import (
	"context"
	"fmt"
	"time"

	"github.com/quorate/quorate/internal/diskreserve"
	"github.com/quorate/quorate/internal/env"
)

// roomInterval is the time between two checks of the free disk space while the disk is full.
const roomInterval = time.Second

// awaitRoom waits until the disk has enough free space to accept records. It returns false if ctx ends first. While it
// waits, the broker stays fenced and does not fetch from leaders, so no records are added. The broker still deletes
// topics and applies retention, which frees space.
func (b *Broker) awaitRoom(ctx context.Context) bool {
	for {
		missing, err := diskreserve.Take(b.env.FS, b.cfg.LogDir)
		if err == nil && missing == 0 {
			b.member.Delay.Store(nil)
			return true
		}
		why := fmt.Sprintf("the disk of %s is full, so the broker accepts no records: free %d KiB, delete topics or lower their retention",
			b.cfg.LogDir, (missing+1023)>>10)
		if err != nil {
			why = fmt.Sprintf("the broker accepts no records: no space can be reserved in %s: %v", b.cfg.LogDir, err)
		}
		if b.member.Delay.Swap(&why) == nil {
			b.log.Warn(why)
		}
		b.logs.ApplyRetention()
		if !env.Sleep(ctx, roomInterval) {
			return false
		}
	}
}
