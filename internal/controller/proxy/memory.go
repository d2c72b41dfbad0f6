package proxy

import (
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// memory holds the per-Proxy state that is not stored in the API. Losing it in a restart can repeat
// a call or shorten a backoff, but cannot leak an instance, because everything that must survive is
// in the status.
type memory struct {
	mu      sync.Mutex
	entries map[types.NamespacedName]*proxyMemory
}

type proxyMemory struct {
	// uid identifies the Proxy that this state belongs to. A new Proxy with the same name starts
	// with empty state.
	uid types.UID
	// These two fields identify the last Create call whose result, success or error, this process knows.
	createReturnedAttempt     int64
	createReturnedRequestedAt time.Time
	// requestSeen is kept only for an attempt whose instance has not run yet.
	requestSeen requestSighting
	// polls counts the consecutive polls that found the instance in the state lastObserved.
	polls        int
	lastObserved observedState
	// failedAsync is true if the last creation failure happened after the backend had accepted the
	// Create call.
	failedAsync bool
	// notBefore is the end of a retry delay that the backend requested. The instance is not polled
	// before then.
	notBefore time.Time
	// postponedSince is when the provider began to postpone every poll because of its API rate
	// limit. It is zero if polls go through.
	postponedSince time.Time
	// busyCount counts the consecutive reconciles that found the backend busy.
	busyCount int
	// streak counts consecutive errors that are not recorded in status.latch, such as failed Get calls.
	streak
	// written is when this process last wrote the status. messageWritten is when it last wrote a
	// change to condition messages only.
	written, messageWritten time.Time
	// credentialsRevision is the revision of the credentials that this process delivered to the
	// instance of credentialsAttempt.
	credentialsAttempt  int64
	credentialsRevision string
	// overlap describes the last change of credentials, if leases carried the previous ones.
	overlap *credentialOverlap
	// drain is set while the Proxy is waiting for nothing but the end of its leases.
	drain *drain
	// stoppedAttempt is the attempt whose instance has stopped and is queued for replacement.
	stoppedAttempt int64
	// reservedProvider names the provider under whose maxInstances limit this Proxy has reserved a slot.
	reservedProvider string
	// goneReportedAttempt is the last attempt for which an InstanceGone Event was emitted.
	goneReportedAttempt int64
	// removal tracks the deletion of the Proxy's instance. It is a pointer to save memory, because
	// it is nil for nearly all Proxies.
	removal *removal
	// removalFailureWritten is the time of the last message-only status write that reported a newly
	// failing deletion. It rate-limits such writes.
	removalFailureWritten time.Time
	// foreignInstance says that the instance had another installation's ID when it was last seen.
	foreignInstance bool
}

// attemptKey identifies one creation request by the attempt number and request time in the status.
type attemptKey struct{ attempt, requestedAt int64 }

// removal tracks the progress of deleting the instance of one attempt.
type removal struct {
	attempt attemptKey
	// sent is true once Delete has been called for the instance. accepted is true if the backend
	// accepted the latest Delete call.
	sent, accepted bool
	// streak counts consecutive failed Delete calls, and lastError is the latest error message, or
	// "" after a success. The next call waits for the backoff, unless the user has edited the Proxy
	// since userIntent was saved.
	streak
	lastError, userIntent string
	// unhealthy is true if the instance is being deleted for failing its health probes. This must
	// be remembered, because the instance cannot be probed once its address is cleared.
	unhealthy bool
}

func (m *memory) with(key types.NamespacedName, f func(*proxyMemory)) {
	m.mu.Lock()
	defer m.mu.Unlock()

	if m.entries == nil {
		m.entries = map[types.NamespacedName]*proxyMemory{}
	}
	e := m.entries[key]
	if e == nil {
		e = &proxyMemory{}
		m.entries[key] = e
	}
	f(e)
}

// withRemoval calls f to read or update the deletion state of the given attempt's instance. State
// from another attempt is discarded.
func (m *memory) withRemoval(key types.NamespacedName, attempt attemptKey, f func(*removal)) {
	m.with(key, func(e *proxyMemory) {
		known := removal{attempt: attempt}
		if e.removal != nil && e.removal.attempt == attempt {
			known = *e.removal
		}
		f(&known)
		if e.removal = &known; known == (removal{attempt: attempt}) {
			e.removal = nil
		}
	})
}

func (m *memory) forget(key types.NamespacedName) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.entries, key)
}

// forgetIfIdle drops the state of an External Proxy if it holds only the time of the last status
// write. That time is needed only to rate-limit a backend's progress messages, and an External
// Proxy has no backend.
func (m *memory) forgetIfIdle(key types.NamespacedName) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if e := m.entries[key]; e != nil && *e == (proxyMemory{uid: e.uid, written: e.written}) {
		delete(m.entries, key)
	}
}

// setCreateReturned records that this process knows the result of the Create call for {attempt,
// requestedAt}.
func (m *memory) setCreateReturned(key types.NamespacedName, attempt int64, requestedAt time.Time) {
	m.with(key, func(e *proxyMemory) { e.createReturnedAttempt, e.createReturnedRequestedAt = attempt, requestedAt })
}

// createReturned reports whether this process knows the result of the Create call for {attempt,
// requestedAt}.
func (m *memory) createReturned(key types.NamespacedName, attempt int64, requestedAt time.Time) (yes bool) {
	m.with(key, func(e *proxyMemory) {
		yes = e.createReturnedAttempt == attempt && e.createReturnedRequestedAt.Equal(requestedAt)
	})
	return yes
}

// requestFirstSeen returns when this process first saw or made the creation request of ref.
func (m *memory) requestFirstSeen(key types.NamespacedName, ref provider.Ref, now time.Time) (at time.Time) {
	m.with(key, func(e *proxyMemory) {
		at = e.requestSeen.first(attemptKey{ref.Attempt, ref.RequestedAt.UnixMicro()}, now)
	})
	return at
}

// setDeliveredCredentials records which revision of the credentials the given attempt's instance
// has received.
func (m *memory) setDeliveredCredentials(key types.NamespacedName, attempt int64, revision string) {
	m.with(key, func(e *proxyMemory) { e.credentialsAttempt, e.credentialsRevision = attempt, revision })
}

// deliveredCredentials returns the revision of the credentials that this process delivered to the
// given attempt's instance, or "".
func (m *memory) deliveredCredentials(key types.NamespacedName, attempt int64) (revision string) {
	m.with(key, func(e *proxyMemory) {
		if e.credentialsAttempt == attempt {
			revision = e.credentialsRevision
		}
	})
	return revision
}

// countPoll counts a poll that found the instance in state s, and returns how many consecutive
// polls before it found the same state.
func (m *memory) countPoll(key types.NamespacedName, s observedState) (n int) {
	m.with(key, func(e *proxyMemory) {
		e.busyCount = 0
		if e.lastObserved != s {
			e.lastObserved, e.polls = s, 0
		}
		n = e.polls
		e.polls++
	})
	return n
}

// startCooldown records that the backend must not be polled for this Proxy before until.
func (m *memory) startCooldown(key types.NamespacedName, until time.Time) {
	m.with(key, func(e *proxyMemory) { e.notBefore = until })
}

// cooldownLeft returns how much longer the backend must not be polled for this Proxy. The result is
// not positive if polling is allowed.
func (m *memory) cooldownLeft(key types.NamespacedName, now time.Time) (left time.Duration) {
	m.with(key, func(e *proxyMemory) { left = e.notBefore.Sub(now) })
	return left
}

// countBusy counts a reconcile that found the backend busy, and returns how many consecutive
// reconciles before it did too.
func (m *memory) countBusy(key types.NamespacedName) (n int) {
	m.with(key, func(e *proxyMemory) { n = e.busyCount; e.busyCount++ })
	return n
}

// setQueuedForRecovery records that the given attempt's instance has stopped and is queued for
// replacement.
func (m *memory) setQueuedForRecovery(key types.NamespacedName, attempt int64) {
	m.with(key, func(e *proxyMemory) { e.stoppedAttempt = attempt })
}

// queuedForRecovery reports whether the given attempt's instance has stopped and is queued for
// replacement.
func (m *memory) queuedForRecovery(key types.NamespacedName, attempt int64) (yes bool) {
	m.with(key, func(e *proxyMemory) { yes = e.stoppedAttempt == attempt })
	return yes
}

// countFailure counts an error, and returns the number of consecutive errors before it.
func (m *memory) countFailure(key types.NamespacedName, now time.Time) (n int) {
	m.with(key, func(e *proxyMemory) { n = e.fail(now) })
	return n
}

// setBackoffEnd records when the backoff after the latest error ends.
func (m *memory) setBackoffEnd(key types.NamespacedName, until time.Time) {
	m.with(key, func(e *proxyMemory) { e.until = until })
}

// resetIfRecreated clears the state under key if it belongs to an earlier Proxy with the same name
// but another UID.
func (m *memory) resetIfRecreated(key types.NamespacedName, uid types.UID) {
	m.with(key, func(e *proxyMemory) {
		if e.uid != uid {
			*e = proxyMemory{uid: uid}
		}
	})
}

// unreserve gives up the Proxy's reservation under its provider's maxInstances limit.
func (m *memory) unreserve(key types.NamespacedName) {
	m.with(key, func(e *proxyMemory) { e.reservedProvider = "" })
}

func (m *memory) resetFailures(key types.NamespacedName) {
	m.with(key, func(e *proxyMemory) { e.failures = 0 })
}

// lastWrite returns when this process last wrote the Proxy's status, or the zero time if it never
// has. If messages is true, only writes that changed nothing but condition messages count.
func (m *memory) lastWrite(key types.NamespacedName, messages bool) (t time.Time) {
	m.with(key, func(e *proxyMemory) {
		t = e.written
		if messages {
			t = e.messageWritten
		}
	})
	return t
}

// reserve takes one of the named provider's limit instance slots for the Proxy key, and reports whether
// a slot was free. recorded lists the Proxies whose status already has an instance. The reservation
// keeps concurrent reconciles from exceeding the limit before their status writes reach the cache.
func (m *memory) reserve(key types.NamespacedName, name string, limit int, recorded []types.NamespacedName) bool {
	m.with(key, func(*proxyMemory) {})
	m.mu.Lock()
	defer m.mu.Unlock()

	taken := map[types.NamespacedName]struct{}{}
	for _, k := range recorded {
		taken[k] = struct{}{}
	}

	for k, e := range m.entries {
		if e.reservedProvider == name {
			taken[k] = struct{}{}
		}
	}

	delete(taken, key)
	if len(taken) >= limit {
		return false
	}
	m.entries[key].reservedProvider = name
	return true
}
