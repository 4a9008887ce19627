package main

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"runtime/pprof"
	"sync"
	"syscall"
)

// ignoreBrokenPipe makes writes to a closed stdout or stderr return an error. By default, such a write ends the
// process. A node must continue when the program that reads its output has ended.
func ignoreBrokenPipe() { signal.Ignore(syscall.SIGPIPE) }

// handleNodeSignals handles SIGHUP and SIGQUIT until stop is called, because by default both signals end the process.
// SIGHUP sends to reload, unless the channel is full. SIGQUIT writes the stacks of all goroutines to the log.
func handleNodeSignals(logger *slog.Logger, stderr io.Writer, json bool, reload chan<- struct{}) (stop func()) {
	received := make(chan os.Signal, 1)
	signal.Notify(received, syscall.SIGHUP, syscall.SIGQUIT)
	var handler sync.WaitGroup
	handler.Go(func() {
		for s := range received {
			if s == syscall.SIGQUIT {
				logStacks(logger, stderr, json)
				continue
			}
			logger.Info("SIGHUP: reading the TLS files again; the configuration is read only at start; SIGTERM stops the node")
			select {
			case reload <- struct{}{}:
			default:
			}
		}
	})
	return func() {
		signal.Stop(received) // no signal is sent to the channel after it
		close(received)
		handler.Wait()
	}
}

// logStacks logs the stacks of all goroutines. If the log format is JSON, the stacks are an attribute of a log line,
// otherwise they follow it as plain text.
func logStacks(logger *slog.Logger, stderr io.Writer, json bool) {
	var stacks bytes.Buffer
	if err := pprof.Lookup("goroutine").WriteTo(&stacks, 2); err != nil { // at most 64 MiB
		logger.Error("cannot read the goroutine stacks", "error", err)
		return
	}
	if json {
		logger.Info("SIGQUIT: goroutine stacks", "stacks", stacks.String())
		return
	}
	logger.Info("SIGQUIT: goroutine stacks follow", "bytes", stacks.Len())
	_, _ = stderr.Write(stacks.Bytes())
}

// withHangup returns a context that also ends at SIGHUP, which a process receives when its terminal closes. Further
// SIGHUP signals have no effect until stop is called. If the process was started with SIGHUP ignored, for example by
// nohup, it continues to ignore the signal.
func withHangup(ctx context.Context) (_ context.Context, stop context.CancelFunc) {
	if signal.Ignored(syscall.SIGHUP) {
		return context.WithCancel(ctx)
	}
	return signal.NotifyContext(ctx, syscall.SIGHUP)
}
