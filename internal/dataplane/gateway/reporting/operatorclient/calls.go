package operatorclient

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/utils/clock"
)

// logInterval is the minimum time between two log lines about failures of the same kind of call.
const logInterval = time.Minute

// effects says, for each kind of call, what a user would notice while such calls fail.
var effects = map[string]string{
	"report": "usage and bans are delayed, and traffic through capped proxies or under a Budget will stop",
	"pace":   "the gateway paces sites by itself, at its last share of their rates",
	"lease":  "new sessions and connections through capped proxies fail",
	"sign":   "inspection stops when the gateway's certificate expires",
	"recent": "the gateway's requests are missing from the list of recent ones",
}

// callLog counts the calls to the operator that fail, and logs when calls begin to fail and when
// they succeed again.
type callLog struct {
	clock clock.PassiveClock
	log   logr.Logger

	mu     sync.Mutex
	byKind map[string]*callState
}

type callState struct {
	failures int64
	// failing says that the last log line about this kind of call reported a failure.
	failing bool
	// logged is when a failure was last logged.
	logged time.Time
}

func newCallLog(c clock.PassiveClock, log logr.Logger) *callLog {
	l := &callLog{clock: c, log: log, byKind: map[string]*callState{}}
	for kind := range effects {
		l.byKind[kind] = &callState{}
	}
	return l
}

// note records the result of a call. A call that its caller has cancelled is ignored, because it
// says nothing about the operator.
func (l *callLog) note(kind string, err error) {
	if errors.Is(err, context.Canceled) {
		return
	}

	l.mu.Lock()
	defer l.mu.Unlock()

	state := l.byKind[kind]
	if err == nil {
		if state.failing {
			l.log.Info("calls to the operator succeed again", "call", kind)
		}
		state.failing = false
		return
	}

	state.failures++
	if now := l.clock.Now(); !state.failing && now.Sub(state.logged) >= logInterval {
		state.failing = true
		state.logged = now
		l.log.Error(err, "calls to the operator are failing", "call", kind, "effect", effects[kind])
	}
}

// failures returns the number of failed calls of each kind.
func (l *callLog) failures() map[string]int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	counts := make(map[string]int64, len(l.byKind))
	for kind, state := range l.byKind {
		counts[kind] = state.failures
	}
	return counts
}
