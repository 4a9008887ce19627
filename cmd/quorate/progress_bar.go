package main

import (
	"fmt"
	"io"
	"strings"
	"sync"

	"github.com/quorate/quorate/cmd/quorate/inspect"
)

// progressBarWidth is the number of characters between the brackets of a progress bar.
const progressBarWidth = 30

// progressBar shows on one line of a terminal how many bytes are done. Any goroutine may call its methods.
type progressBar struct {
	out     io.Writer
	total   int64
	visible bool

	mu   sync.Mutex
	done int64
}

func (b *progressBar) add(bytes int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.done = min(b.done+max(bytes, 0), b.total) // logs grow during the work
	if b.visible && b.total > 0 {
		share := float64(b.done) / float64(b.total)
		fmt.Fprintf(b.out, "\r[%-*s] %3.0f %%  %s of %s\x1b[K",
			progressBarWidth, strings.Repeat("=", int(share*progressBarWidth)), 100*share, inspect.Size(b.done), inspect.Size(b.total))
	}
}

// clear removes the bar, so that the result can take its line.
func (b *progressBar) clear() {
	if b.visible {
		fmt.Fprint(b.out, "\r\x1b[K")
	}
}
