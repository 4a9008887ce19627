package kafka

// writer sends the responses of one connection in the order of their requests. If several responses are ready, it sends
// them together.
type writer struct {
	c   *conn
	out output
	// batch contains the requests whose responses are in out.
	batch []*request
	// held is a request that the writer has taken from the queue, but whose response was not ready yet. Its response is
	// the next one to send.
	held *request
}

func (w *writer) run() {
	defer w.end()
	defer w.c.s.cfg.Panics.Recover("response", func() { w.c.close(reasonPanic) })
	for {
		r, ok := w.next()
		if !ok {
			return
		}
		if !w.collect(r) {
			return
		}
		if !w.flush() {
			return
		}
	}
}

// next waits until the next request is answered. It returns false when the connection has ended.
func (w *writer) next() (*request, bool) {
	r := w.held
	w.held = nil
	if r == nil {
		var ok bool
		if r, ok = <-w.c.slots; !ok {
			return nil, false
		}
	}
	select {
	case <-r.ready:
		return r, true
	case <-w.c.ctx.Done():
		w.held = r
		return nil, false
	}
}

// collect appends the response of r to the output, and then the responses of the following requests, as long as they
// are ready. It returns false if the connection must be closed.
func (w *writer) collect(r *request) bool {
	for {
		w.batch = append(w.batch, r)
		if r.answer.append != nil {
			start := r.startTime()
			r.answer.append(&w.out)
			r.countTime(start)
		}
		if r.answer.hangUp != "" {
			if w.flush() {
				w.c.close(r.answer.hangUp)
			}
			return false
		}
		if len(w.out.buf) >= flushBytes {
			return true
		}
		var ok bool
		select {
		case r, ok = <-w.c.slots:
		default:
		}
		if !ok {
			return true
		}
		select {
		case <-r.ready:
		default:
			w.held = r
			return true
		}
	}
}

// flush sends the collected responses and completes their requests.
func (w *writer) flush() bool {
	c := w.c
	err := w.out.send(c.stream, func() { c.nc.SetWriteDeadline(c.s.clock.Now().Add(c.s.cfg.StallMax)) })
	if err != nil {
		c.close(w.reasonOf(err))
		return false
	}
	w.out.reset()
	w.finish()
	return true
}

// reasonOf returns the reason for closing the connection after a failed write: either the records could not be read
// from their file, or the peer is the cause.
func (w *writer) reasonOf(err error) string {
	for _, in := range w.out.inserts {
		if fault := in.records.Err(); fault != nil {
			w.c.warn(reasonRecords, "error", fault)
			return reasonRecords
		}
	}
	return reasonOf(err)
}

func (w *writer) finish() {
	now := w.c.s.clock.Now()
	for _, r := range w.batch {
		r.metrics.answered(r, now)
		if r.answer.written != nil {
			r.answer.written()
		}
		w.release(r)
		w.c.active.Store(w.c.s.ticks.at(now))
		w.c.pending.Add(-1)
		if r.sent != nil {
			close(r.sent)
		}
	}
	clear(w.batch)
	w.batch = w.batch[:0]
}

// end closes the connection and discards the responses that were not sent.
func (w *writer) end() {
	w.c.close(reasonDone)
	w.out.reset()
	w.finish()
	if w.held != nil {
		w.abandon(w.held)
	}
	for r := range w.c.slots {
		w.abandon(r)
	}
}

func (w *writer) abandon(r *request) {
	w.release(r)
	if p := r.parked.Load(); p != nil {
		w.c.s.purgatory.cancel(p)
	}
}

// release returns the memory of a request to the budget. If the connection was closed because other requests needed the
// memory, it logs a warning.
func (w *writer) release(r *request) {
	if r.memory.release() {
		w.c.warn(reasonStalled, "api", r.entry.name, "decodedBytes", r.memory.size, "othersWaited", true)
	}
}
