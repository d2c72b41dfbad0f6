package instrument

import "time"

const (
	// maxInFlight limits the concurrent calls to a responsive backend.
	maxInFlight = 4
	// leastPatience is how long a call must have run for its timeout to count against the backend.
	// A call may begin with almost no time left until its deadline.
	leastPatience = time.Second
)

// order is a sequence number for the events of one provider: the start of a call, and each trip and
// reset of a circuit breaker. Timestamps would not work, because two events can have the same time.
type order uint64

// target is the concurrency and circuit breaker state of one backend. It is protected by guarded.mu.
type target struct {
	inFlight int
	// trusted is set if the last call got a response. It raises the concurrency limit from 1 to
	// maxInFlight.
	trusted bool
	// heard is the sequence number of the start of the newest call that got a response.
	heard order
	gate  gate
}

// refusal is the reason why a call is rejected. The zero value means that it is not rejected.
type refusal struct {
	shut shut
	// busy means that the backend is healthy, but all of its concurrency slots are taken.
	busy bool
	// cause is the backend's error text, if there is any.
	cause string
	// wait is how long the caller should wait before it retries. 0 means that it can retry soon.
	wait time.Duration
	// news means that this call has just tripped the circuit breaker.
	news bool
}

// enter takes a concurrency slot, or returns the reason why the call is rejected.
func (t *target) enter(now time.Time) (why refusal, ok bool) {
	if t.gate.shut != shutNot {
		if why, ok = t.gate.pass(now, t.inFlight > 0); !ok {
			return why, false
		}
	}

	limit := 1
	if t.trusted {
		limit = maxInFlight
	}
	if t.inFlight >= limit {
		return refusal{busy: true}, false
	}
	t.inFlight++
	return refusal{}, true
}

// answered records a response to the call that started at sequence number began. It reports whether
// this reset the circuit breaker.
func (t *target) answered(began, now order, at time.Time) (opened bool) {
	if t.gate.shut != shutNot && began < t.gate.shutAt {
		return false // The call began before the breaker tripped, so its response is outdated.
	}
	t.trusted, t.heard = true, max(t.heard, began)
	return t.gate.open(now, at)
}

// failed records that a call found the backend unreachable or was denied access. began and placed
// are the sequence numbers at which the call started and its slot was taken. failed reports whether
// this newly tripped the circuit breaker.
func (t *target) failed(began, placed, now order, at time.Time, how shut, cause string) (news bool) {
	if began < t.gate.openedAt {
		return false // The breaker was reset after the call began, so the failure is outdated.
	}

	t.trusted = false
	news = t.gate.shut == shutNot
	if !news && placed < t.gate.shutAt {
		// The slot was taken before the breaker tripped, so this is no trial call and must not
		// extend the backoff.
		return false
	}
	t.gate.close(now, at, how, cause)
	return news
}
