package bench

import (
	"context"
	"iter"
	"testing"
	"time"

	"github.com/quorate/quorate/broker/metadata"
	"github.com/quorate/quorate/quorum/client"
)

// BenchmarkObserve measures the median time from sending a change until the loop of an observer with its own connection has
// it, in milliseconds. The reference is the time until the sender has its response, without an observer.
func BenchmarkObserve(b *testing.B) {
	q := StartQuorums(b)
	own, err := client.New(client.Config{Controllers: q.Cluster.Client.Known()})
	if err != nil {
		b.Fatal(err)
	}
	defer own.Close()
	var rounds Rounds
	for b.Loop() {
		observed := observeChanges(b, q, own)
		commit, err := drive(1, q.Change)
		if err != nil {
			b.Fatal(err)
		}
		rounds.Add(observed, milliseconds(commit.Median))
	}
	rounds.Report(b)
}

// observeChanges sends one change after the other for commitRound, and returns the median time until an observer has one.
func observeChanges(b *testing.B, q *Quorums, c *client.Client) float64 {
	ctx, cancel := context.WithTimeout(b.Context(), time.Minute)
	defer cancel()
	next, stop := iter.Pull2(metadata.Watch(ctx, c))
	defer stop()
	u, err, _ := next()
	var took []float64
	answered := make(chan error, 1)
	for end := time.Now().Add(commitRound); err == nil && time.Now().Before(end); {
		before, began := u.New.NextProducerID(), time.Now()
		go func() { answered <- q.Change() }()
		for err == nil && u.New.NextProducerID() == before {
			u, err, _ = next()
		}
		took = append(took, milliseconds(time.Since(began)))
		if failed := <-answered; failed != nil {
			err = failed
		}
	}
	if err != nil {
		b.Fatal(err)
	}
	return Median(took)
}
