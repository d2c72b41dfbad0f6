package http2

import (
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

// These constants limit the idle goroutines of Workers.
const (
	// maxIdleWorkers bounds the goroutines that wait for work.
	maxIdleWorkers = 128
	// maxIdleTime bounds how long a goroutine waits for work.
	maxIdleTime = 10 * time.Second
)

// Workers run the handlers and writers of many connections on goroutines that are reused. Starting
// new goroutines for each request and growing their stacks takes a tenth of the request's CPU time.
// The zero value is ready, and it is safe for concurrent use.
type Workers struct {
	mu sync.Mutex
	// idle has a channel for each goroutine that waits, the most recent last.
	idle []chan func()
	// expiry is the timer that will call endIdle, or nil. One timer serves all workers, so that a
	// request does not have to set a timer.
	expiry  *time.Timer
	stopped bool
}

// Stop ends the goroutines that wait, and the others once their work is done. It does not block.
func (w *Workers) Stop() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stopped = true
	w.endIdleLocked()
}

func (w *Workers) endIdle() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.endIdleLocked()
}

func (w *Workers) endIdleLocked() {
	if w.expiry != nil {
		w.expiry.Stop()
		w.expiry = nil
	}
	for _, tasks := range w.idle {
		close(tasks)
	}
	w.idle = nil
}

// start runs task in the background.
func (w *Workers) start(task func()) {
	w.mu.Lock()
	defer w.mu.Unlock()

	last := len(w.idle) - 1
	if last < 0 {
		go w.work(task)
		return
	}
	w.idle[last] <- task
	w.idle = w.idle[:last]
}

func (w *Workers) work(task func()) {
	tasks := make(chan func(), 1)
	for ; task != nil; task = <-tasks {
		wire.GrowStack() // the garbage collector shrinks the stack of a goroutine that waits
		task()
		w.park(tasks)
	}
}

// park adds a worker's channel to the idle list, where start finds it. It closes the channel
// instead if no more goroutines should wait.
func (w *Workers) park(tasks chan func()) {
	w.mu.Lock()
	defer w.mu.Unlock()

	if w.stopped || len(w.idle) == maxIdleWorkers {
		close(tasks)
		return
	}

	w.idle = append(w.idle, tasks)
	if w.expiry == nil {
		w.expiry = time.AfterFunc(maxIdleTime, w.endIdle)
	}
}
