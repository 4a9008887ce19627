package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"
	"time"

	"google.golang.org/grpc/experimental"

	"github.com/quorate/quorate/internal/bufferpool"
	"github.com/quorate/quorate/internal/env"
)

// The pool belongs to the whole process, so only the program sets it, and no library.
func init() { experimental.SetDefaultBufferPool(new(bufferpool.Pool)) }

func main() { os.Exit(mainExit()) }

func mainExit() int {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // a second signal ends the process immediately
	terminal := isTerminal(os.Stdout)
	a := &app{
		stdout: os.Stdout, stderr: os.Stderr, environ: os.Environ(), env: env.OS(""), location: time.Local,
		terminal: terminal, color: terminal && os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb", // https://no-color.org
	}
	return a.run(ctx, os.Args[1:])
}

// isTerminal reports whether f is a character device.
func isTerminal(f *os.File) bool {
	info, err := f.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}
