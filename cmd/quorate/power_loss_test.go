package main

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/quorate/quorate/test/quoratetest"
)

// All brokers lose their unsynced records, and broker 3 does not return.
func TestOperatorEndsTheWaitAndConfirmsTheLoss(t *testing.T) {
	withDisks(t, func(d *disks) {
		d.does("topic create t --replica-assignment 1:2:3", 0)
		d.write(0, 30)
		if err := kadm.NewClient(d.kafka).CommitAllOffsets(d.t.Context(), "billing", kadm.Offsets{"t": {0: {Topic: "t", At: 20, LeaderEpoch: 0}}}); err != nil {
			d.t.Fatal(err)
		}
		time.Sleep(6 * time.Second) // the brokers write their high watermarks
		d.PowerOff(1, 2, 3)
		d.Restart(1)
		d.Restart(2)
		d.soon("status", 1, "__consumer_offsets-0, t-0: the election waits for broker 3", "quorate partition elect --unclean __consumer_offsets-0 t-0")
		d.soon("partition elect --unclean __consumer_offsets-0 t-0 --dry-run", 0, "partition __consumer_offsets-0 has no leader", "shall lead")
		d.does("partition elect --unclean __consumer_offsets-0 t-0", 0)
		d.soon("status", 1, "t-0 has lost acknowledged records: offsets 0 to 29", `group "billing" has committed offset 20 of t-0`)
		d.does("topic describe t -o json", 0, `"losses":[{"start":0,"end":30,`)
		d.Restart(3)
		d.WaitISR()
		time.Sleep(2 * time.Second) // broker 3 reports the same loss
		d.does("group reset-offsets billing --topic t:0 --to-offset 0", 0)
		if out := d.does("status -o json", 1, "confirm-loss t-0"); matches(0, out, 0, []string{"billing"}) {
			d.t.Errorf("status still names the group: %s", out)
		}
		d.does("partition confirm-loss", 2, "--all")
		d.does("partition confirm-loss --all --dry-run", 0, "t-0", "lost offsets 0 to 29")
		d.does("partition confirm-loss t-0", 0, "confirmed partition t-0 (lost offsets 0 to 29)")
		d.does("partition confirm-loss --all", 0, "no partition has lost records")
		d.soon("status", 0, "healthy")
		d.does("metadata history t-0", 0, "the acknowledged records at offsets 0 to 29 are lost", "confirmed the loss of records")
	}, quoratetest.Set("offsets.topic.num.partitions", "1"), quoratetest.Set("internal.topics.flush.messages", "1"))
}

// The broker is killed before its next regular checkpoint would replace the high watermark from before the power loss.
func TestConfirmedLossIsNotReportedAfterAnotherCrash(t *testing.T) {
	withDisks(t, func(d *disks) {
		d.does("topic create t --replica-assignment 1", 0)
		d.write(0, 30)
		time.Sleep(6 * time.Second) // the broker writes its high watermarks
		d.PowerOff(1)
		d.Restart(1)
		d.soon("status", 1, "t-0 has lost acknowledged records: offsets 0 to 29")
		time.Sleep(200 * time.Millisecond) // the broker reports the loss that the controller has already recorded
		d.does("partition confirm-loss t-0", 0)
		d.Kill(1)
		d.Restart(1)
		d.WaitISR()
		time.Sleep(2 * time.Second) // the broker reports the losses that it has found
		d.does("status", 0, "healthy")
	})
}
