package env

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"time"
)

// DialMax is the longest time that a [Redialer] gives one connection attempt.
const DialMax = 30 * time.Second

// errDialSlow is the error of an attempt that has reached its short limit.
var errDialSlow = fmt.Errorf("no connection in time: %w", os.ErrDeadlineExceeded)

type dialFunc = func(context.Context) (net.Conn, error)

// Redialer gives connection attempts a short limit, and a long one after they have timed out. The zero value is ready to
// use, and any goroutine may use it.
//
// A short limit alone fails for ever if each attempt is slow. A long limit alone finds a host late that has returned,
// because TCP repeats its first packet after longer and longer pauses. So short attempts continue beside the long one.
type Redialer struct {
	mu sync.Mutex
	// slow contains the addresses whose last attempt needed more than its short limit. The value is true while the long
	// attempt runs.
	slow map[string]bool
}

// Dial calls dial, which must connect to address and return when its context ends. limit is the short limit. It does not
// include the first lookup of a host name.
func (r *Redialer) Dial(ctx context.Context, address string, limit time.Duration, dial func(context.Context) (net.Conn, error)) (net.Conn, error) {
	r.mu.Lock()
	running, slow := r.slow[address]
	if slow {
		r.slow[address] = true
	}
	r.mu.Unlock()
	begun, attempt := time.Now(), dialShort
	if slow && !running {
		attempt = dialLong
	}
	conn, err := attempt(ctx, address, limit, dial)
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case running: // the long attempt decides
	case time.Since(begun) < limit:
		delete(r.slow, address)
	default:
		if r.slow == nil || len(r.slow) >= namesMax {
			r.slow = make(map[string]bool)
		}
		r.slow[address] = r.slow[address] && !slow
	}
	return conn, err
}

func dialShort(ctx context.Context, address string, limit time.Duration, dial dialFunc) (net.Conn, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	slowLookup := WatchLookup(address)
	defer time.AfterFunc(limit, func() {
		if slowLookup(ctx) {
			Sleep(ctx, limit)
		}
		cancel(errDialSlow)
	}).Stop()
	conn, err := dial(ctx)
	if err != nil && context.Cause(ctx) == errDialSlow && !errors.Is(err, errDialSlow) {
		return nil, fmt.Errorf("dial %s: %w", address, errDialSlow)
	}
	return conn, err
}

func dialLong(ctx context.Context, address string, limit time.Duration, dial dialFunc) (net.Conn, error) {
	ctx, stop := context.WithTimeout(ctx, max(DialMax, limit))
	defer stop()
	var result error // of the first attempt that has ended for another reason than its short limit
	var once sync.Once
	decisive := func(ctx context.Context, dial dialFunc) (net.Conn, error) {
		conn, err := dial(ctx)
		if err != nil && !errors.Is(err, errDialSlow) {
			once.Do(func() { result = err; stop() })
		}
		return conn, err
	}
	short := func(ctx context.Context) (net.Conn, error) { return dialShort(ctx, address, limit, dial) }
	conn, err := dialFirst(ctx, limit, func(ctx context.Context) (net.Conn, error) { return decisive(ctx, dial) },
		func(ctx context.Context) (net.Conn, error) {
			for {
				if conn, err := decisive(ctx, short); !errors.Is(err, errDialSlow) {
					return conn, err
				}
			}
		})
	if err != nil && result != nil {
		err = result
	}
	return conn, err
}

// dialFirst returns the first connection that one of the attempts opens, or the first error if all fail. Each attempt
// starts when another has failed, or after the pause. dialFirst returns when all attempts have ended.
func dialFirst(ctx context.Context, pause time.Duration, attempts ...dialFunc) (conn net.Conn, err error) {
	type result struct {
		conn net.Conn
		err  error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan result)
	timer := time.NewTimer(pause)
	defer timer.Stop()
	for next, running := 0, 0; ; {
		if next == 0 || next < len(attempts) && ctx.Err() == nil {
			attempt := attempts[next]
			next, running = next+1, running+1
			go func() { c, err := attempt(ctx); results <- result{c, err} }()
			timer.Reset(pause)
		}
		if running == 0 {
			return conn, err
		}
		select {
		case <-timer.C:
		case r := <-results:
			running--
			switch {
			case r.err == nil && conn == nil:
				conn, err = r.conn, nil
				cancel()
			case r.err == nil:
				r.conn.Close()
			case conn == nil && err == nil:
				err = r.err
			}
		}
	}
}
