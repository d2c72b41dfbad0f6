package retryloop

import (
	"context"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"
)

const (
	longestCooldown = time.Minute
	// jitter is the time over which clients resume after waiting for a cooldown. If they all sent
	// at once, most of them would be rejected.
	jitter = 500 * time.Millisecond
	// immediateRetries is how many consecutive failures the clients of a rotating endpoint blame on
	// its addresses. If a site rejects four addresses in five, about one search for a working
	// address in a hundred needs more tries.
	immediateRetries = 20
)

// exits chooses the exit for each try, and keeps the cooldowns.
type exits struct {
	rotating bool
	// spacing is how much longer each client waits than the one before it.
	spacing time.Duration

	mu sync.Mutex
	// all begins with the exit that has been unused for longest. For a rotating endpoint, it stays
	// in the order of the clients.
	all []*exit
	// failures counts the failures of all exits since the last page arrived.
	failures int
}

type exit struct {
	number int
	// cooldown is the latest backoff time, which doubles with each cooldown up to longestCooldown.
	// A Retry-After overrides it in readyAt.
	cooldown time.Duration
	readyAt  time.Time
}

func newExits(o Options) *exits {
	e := &exits{rotating: o.Reconnect != nil, spacing: jitter / time.Duration(o.Clients)}
	count := o.Exits
	if e.rotating {
		count = o.Clients
	}

	for number := range count {
		e.all = append(e.all, &exit{number: number})
	}
	return e
}

// await blocks until the client can use an exit. It returns nil if ctx ends first.
func (e *exits) await(ctx context.Context, client int) *exit {
	for {
		x, wait := e.next(client)
		if wait <= 0 {
			return x
		}

		select {
		case <-time.After(wait + time.Duration(client)*e.spacing):
		case <-ctx.Done():
			return nil
		}
	}
}

// next returns the next exit to use, or else the time until the first cooldown ends.
func (e *exits) next(client int) (*exit, time.Duration) {
	e.mu.Lock()
	defer e.mu.Unlock()

	if e.rotating {
		return e.all[client], time.Until(e.all[client].readyAt)
	}

	now := time.Now()
	for i, x := range e.all {
		if !x.readyAt.After(now) {
			e.all = append(slices.Delete(e.all, i, i+1), x)
			return x, 0
		}
	}

	first := slices.MinFunc(e.all, func(a, b *exit) int { return a.readyAt.Compare(b.readyAt) })
	return nil, first.readyAt.Sub(now)
}

func (e *exits) record(x *exit, got Outcome) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if got.Arrived {
		e.failures = 0
		x.cooldown = 0
		return
	}

	if got.OtherHost || got.Status == http.StatusInternalServerError {
		return
	}
	// Tries that fail together count once, because the first has already started a cooldown.
	if time.Until(x.readyAt) > 0 {
		return
	}

	e.failures++
	if e.rotating && e.failures <= immediateRetries {
		x.cooldown = 0
		return
	}

	x.cooldown = min(max(2*x.cooldown, time.Second), longestCooldown)
	x.readyAt = time.Now().Add(x.cooldown)
	if seconds, err := strconv.Atoi(got.RetryAfter); err == nil {
		x.readyAt = time.Now().Add(time.Duration(seconds) * time.Second)
	}
}
