package faultenv_test

import (
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/env/faultenv"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// pair connects n1 to n2.
func pair(t *testing.T, n *faultenv.Network) (dialed, accepted net.Conn) {
	t.Helper()
	l, err := n.Host("n2").Listen(t.Context(), "n2:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	dialed, err = n.Host("n1").Dial(t.Context(), l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	accepted, err = l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	return dialed, accepted
}

func readN(t *testing.T, c net.Conn, n int) string {
	t.Helper()
	buf := make([]byte, n)
	if _, err := io.ReadFull(c, buf); err != nil {
		t.Fatalf("read: %v", err)
	}
	return string(buf)
}

func TestCutBlocksOneDirectionWithoutLoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := faultenv.NewNetwork()
		defer n.Close()
		a, b := pair(t, n)
		n.Cut("n1", "n2")
		if _, err := a.Write([]byte("held")); err != nil {
			t.Fatal(err)
		}
		if _, err := b.Write([]byte("free")); err != nil {
			t.Fatal(err)
		}
		if got := readN(t, a, 4); got != "free" {
			t.Fatalf("the other direction received %q", got)
		}
		b.SetReadDeadline(time.Now().Add(time.Hour))
		if _, err := b.Read(make([]byte, 4)); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatalf("read across a cut: %v", err)
		}
		b.SetReadDeadline(time.Time{})
		n.Heal("n1", "n2")
		if got := readN(t, b, 4); got != "held" {
			t.Fatalf("received %q after the cut", got)
		}
	})
}

// A dial during a cut fails after 10 seconds, because many clients set no time limit of their own.
func TestDialAcrossACutEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := faultenv.NewNetwork()
		defer n.Close()
		l, _ := n.Host("n2").Listen(t.Context(), "n2:1")
		defer l.Close()
		n.Cut("n2", "n1") // the answer to a SYN would be lost
		start := time.Now()
		if _, err := n.Host("n1").Dial(t.Context(), "n2:1"); !errors.Is(err, syscall.ETIMEDOUT) || time.Since(start) != 10*time.Second {
			t.Fatalf("dial: %v after %v", err, time.Since(start))
		}
		start = time.Now()
		if _, err := n.Host("n1").Dial(t.Context(), "n2:2"); !errors.Is(err, syscall.ECONNREFUSED) || time.Since(start) != time.Millisecond {
			t.Fatalf("dial without listener: %v after %v", err, time.Since(start))
		}
	})
}

func TestDelayAndCloseAfter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := faultenv.NewNetwork()
		defer n.Close()
		a, b := pair(t, n)
		n.Delay("n1", "n2", 70*time.Millisecond)
		start := time.Now()
		a.Write([]byte("slow"))
		readN(t, b, 4)
		if got := time.Since(start); got != 70*time.Millisecond {
			t.Fatalf("took %v", got)
		}
		n.HealAll()
		n.CloseAfter("n1", "n2", 4+3)
		a.Write([]byte("broken"))
		if got, _ := io.ReadAll(b); string(got) != "bro" {
			t.Fatalf("got %q", got)
		}
		if _, err := a.Write([]byte("more")); err == nil {
			t.Fatal("the connection is still open")
		}
	})
}

func TestHostDownAndUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := faultenv.NewNetwork()
		defer n.Close()
		a, _ := pair(t, n)
		n.Down("n2")
		if _, err := a.Read(make([]byte, 1)); err == nil {
			t.Fatal("the connection is open after its host went down")
		}
		if _, err := n.Host("n2").Listen(t.Context(), "n2:9"); err == nil {
			t.Fatal("a host that is down listens")
		}
		n.Up("n2")
		pair(t, n)
	})
}

func TestFaultyFS(t *testing.T) {
	dir := t.TempDir()
	faults := faultenv.NewFaults()
	files := faultenv.NewFS(env.OS("").FS, faults)
	f, err := files.OpenFile(filepath.Join(dir, "a.log"), os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()

	remove := faults.Add(faultenv.Rule{Kind: "write", Name: "*.log", Nth: 2, Times: 1, Short: 2})
	for i, want := range []int{4, 2, 4} {
		n, err := f.Write([]byte("abcd"))
		if n != want || (err != nil) != (want == 2) {
			t.Fatalf("write %d: %d, %v", i, n, err)
		}
	}
	remove()

	hang := make(chan struct{})
	faults.Add(faultenv.Rule{Kind: "sync", Hang: hang})
	done := make(chan error)
	go func() { done <- f.Sync() }()
	select {
	case <-done:
		t.Fatal("sync did not hang")
	case <-time.After(10 * time.Millisecond):
	}
	close(hang)
	if err := <-done; err != nil {
		t.Fatal(err)
	}

	files.SetSpace(3)
	if n, err := f.Write([]byte("abcd")); n != 3 || !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("full disk: %d, %v", n, err)
	}
	files.Free()
	if _, err := f.Write([]byte("abcd")); err != nil {
		t.Fatal(err)
	}
}

func TestClock(t *testing.T) {
	t.Run("process", func(t *testing.T) { testClock(t, time.Second) }) // real time continues in the meantime
	t.Run("bubble", func(t *testing.T) { synctest.Test(t, func(t *testing.T) { testClock(t, 0) }) })
}

func testClock(t *testing.T, slack time.Duration) {
	near := func(got, want time.Duration) bool { return got >= want && got <= want+slack }
	c := faultenv.NewClock()
	if d := time.Since(c.Now()); !near(d, 0) {
		t.Errorf("an unchanged clock is wrong by %v", d)
	}
	before := c.Now()
	c.StepWall(-time.Hour)
	after := c.Now()
	if got := after.Sub(before); !near(got, 0) {
		t.Errorf("a step of the time of day changed a duration by %v", got)
	}
	if got := time.UnixMilli(after.UnixMilli()).Sub(time.UnixMilli(before.UnixMilli())); !near(got, -time.Hour) {
		t.Errorf("the time of day changed by %v", got)
	}
	c.Jump(time.Minute)
	if got := c.Now().Sub(after); !near(got, time.Minute) {
		t.Errorf("a jump changed a duration by %v", got)
	}
}

func TestJitterReordersOnlyBetweenConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := faultenv.NewNetwork()
		defer n.Close()
		first, firstEnd := pair(t, n)
		second, secondEnd := pair(t, n)
		n.SetRules([]faultenv.LinkRule{{From: "n1", To: "n2", Jitter: time.Second}})
		overtaken := false
		for range 100 {
			io.WriteString(first, "a")
			io.WriteString(first, "b")
			io.WriteString(second, "c")
			readN(t, secondEnd, 1)
			arrived := time.Now()
			if got := readN(t, firstEnd, 2); got != "ab" {
				t.Fatalf("one connection delivered %q, want ab", got)
			}
			overtaken = overtaken || time.Now().After(arrived)
		}
		if !overtaken {
			t.Error("no message overtook an earlier one")
		}
	})
}
