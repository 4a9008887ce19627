package main

import (
	"fmt"
	"io"
	"math"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"
)

// operation is a request of a client. All written values differ, and a missing key has the value "".
type operation struct {
	write      bool
	key, value string
}

// history sends requests and records them.
type history struct {
	client *http.Client

	mu sync.Mutex
	// clock orders calls and returns. Virtual time cannot, because it does not advance while a goroutine runs.
	clock   int64
	known   []porcupine.Operation
	unknown []porcupine.Operation // writes that may or may not be applied
}

func (h *history) tick() int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.clock++
	return h.clock
}

// do sends a request to the node at address. ok is set if the write is acknowledged, or the read has returned a value.
func (h *history) do(address string, op operation) (value string, ok bool) {
	method := http.MethodGet
	if op.write {
		method = http.MethodPut
	}
	request, _ := http.NewRequest(method, "http://"+address+"/keys/"+op.key, strings.NewReader(op.value))
	call, status := h.tick(), 0
	if response, err := h.client.Do(request); err == nil {
		if body, err := io.ReadAll(response.Body); err == nil {
			status, value = response.StatusCode, string(body)
		}
		response.Body.Close()
	}
	if status == http.StatusOK {
		op.value = value
	}
	ok = status == http.StatusOK || status == http.StatusNoContent || status == http.StatusNotFound
	returned := h.tick()
	h.mu.Lock()
	defer h.mu.Unlock()
	if ok {
		h.known = append(h.known, porcupine.Operation{Input: op, Call: call, Return: returned})
	} else if op.write && status != http.StatusServiceUnavailable {
		h.unknown = append(h.unknown, porcupine.Operation{Input: op, Call: call, Return: math.MaxInt64})
	}
	return op.value, ok
}

// register is the model of one key.
var register = porcupine.Model{
	Init: func() any { return "" },
	Step: func(state, input, _ any) (bool, any) {
		op := input.(operation)
		return op.write || op.value == state, op.value
	},
}

// violations returns the keys whose history is not linearizable.
func (h *history) violations() (found []string) {
	byKey, read := map[string][]porcupine.Operation{}, map[string]bool{}
	for _, o := range h.known {
		op := o.Input.(operation)
		byKey[op.key], read[op.value] = append(byKey[op.key], o), true
	}
	for _, o := range h.unknown {
		// A write that no client has read can be the last one in any order, so it would only slow down the search.
		if op := o.Input.(operation); read[op.value] {
			byKey[op.key] = append(byKey[op.key], o)
		}
	}
	for key, operations := range byKey {
		if result := porcupine.CheckOperationsTimeout(register, operations, time.Minute); result != porcupine.Ok {
			found = append(found, fmt.Sprintf("%s: %s", key, result))
		}
	}
	return found
}
