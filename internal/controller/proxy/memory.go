package proxy

import (
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"
)

// memory is what a process knows beyond the objects. Losing it costs a repeated call or a shorter wait, never an
// instance: whatever must survive is in the status.
type memory struct {
	mu      sync.Mutex
	entries map[types.NamespacedName]*proxyMemory
}

type proxyMemory struct {
	// uid is whose entry this is: a successor of the same name starts with an empty one.
	uid types.UID
	// answered is the creation to which this process got an answer, good or bad.
	createReturnedAttempt     int64
	createReturnedRequestedAt time.Time
	// polls counts looks in a row with the same sight.
	polls        int
	lastObserved observedState
	// failedAsync: the failure on record is of a creation that had been accepted.
	failedAsync bool
	// notBefore is until when a backend has asked to be left alone.
	notBefore time.Time
	// postponedSince is since when the provider has postponed every poll, or zero.
	postponedSince time.Time
	// busyCount counts busy passes in a row.
	busyCount int
	// streak counts the errors that leave no latch, such as those of a Get.
	streak
	// written is when this process last wrote the status, messageWritten when it last wrote messages alone.
	written, messageWritten time.Time
	// credentialsAttempt and handedRevision say which credentials this process gave to which instance.
	credentialsAttempt  int64
	credentialsRevision string
	// drain is set while the Proxy only waits for its leases to end.
	drain *drain
	// stoppedAttempt is the attempt whose instance is known to be stopped and to wait for its turn to be replaced.
	stoppedAttempt int64
	// reservedProvider is the provider entry in which this Proxy takes a place.
	reservedProvider string
	// goneReportedAttempt is the attempt of which it was told that its instance is gone.
	goneReportedAttempt int64
	// removal is nil while nothing is known of one, which is so of nearly all Proxies.
	removal *removal
	// removalFailureWritten is when a message alone last said that the removal has come to be refused.
	removalFailureWritten time.Time
}

// attemptKey names what an intent on record stands for.
type attemptKey struct{ attempt, requestedAt int64 }

// removal is how the removal of the instance of one record gets on.
type removal struct {
	attempt attemptKey
	// sent: the backend was asked to remove the instance, accepted: it said at last that it would.
	sent, accepted bool
	// streak counts rejected deletions, and why is the last rejection ("" once one was accepted). The next deletion waits for the
	// streak, as long as the Proxy asks for the same.
	streak
	lastError, userIntent string
	// unhealthy: the instance was withdrawn for being Unhealthy, which nobody can tell of an instance without an address.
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

// withRemoval gives f what is known of the removal of the instance of that record.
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

// forgetIfIdle forgets an External Proxy of which only the last write is known: that matters for a backend's progress alone.
func (m *memory) forgetIfIdle(key types.NamespacedName) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if e := m.entries[key]; e != nil && *e == (proxyMemory{uid: e.uid, written: e.written}) {
		delete(m.entries, key)
	}
}

// setCreateReturned records that the creation {attempt, requestedAt} was answered.
func (m *memory) setCreateReturned(key types.NamespacedName, attempt int64, requestedAt time.Time) {
	m.with(key, func(e *proxyMemory) { e.createReturnedAttempt, e.createReturnedRequestedAt = attempt, requestedAt })
}

// createReturned reports whether this process had an answer to the creation {attempt, requestedAt}.
func (m *memory) createReturned(key types.NamespacedName, attempt int64, requestedAt time.Time) (yes bool) {
	m.with(key, func(e *proxyMemory) {
		yes = e.createReturnedAttempt == attempt && e.createReturnedRequestedAt.Equal(requestedAt)
	})
	return yes
}

// setDeliveredCredentials records that the instance of attempt has the credentials of that revision.
func (m *memory) setDeliveredCredentials(key types.NamespacedName, attempt int64, revision string) {
	m.with(key, func(e *proxyMemory) { e.credentialsAttempt, e.credentialsRevision = attempt, revision })
}

// deliveredCredentials returns the revision of the credentials that this process gave to the instance of attempt, "" for none.
func (m *memory) deliveredCredentials(key types.NamespacedName, attempt int64) (revision string) {
	m.with(key, func(e *proxyMemory) {
		if e.credentialsAttempt == attempt {
			revision = e.credentialsRevision
		}
	})
	return revision
}

// countPoll returns how often in a row the same sight was seen before.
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

// startCooldown records that the backend is to be left alone until then.
func (m *memory) startCooldown(key types.NamespacedName, until time.Time) {
	m.with(key, func(e *proxyMemory) { e.notBefore = until })
}

// cooldownLeft returns how long the backend is to be left alone.
func (m *memory) cooldownLeft(key types.NamespacedName, now time.Time) (left time.Duration) {
	m.with(key, func(e *proxyMemory) { left = e.notBefore.Sub(now) })
	return left
}

// countBusy counts a pass that found its target busy and returns how many there were before, in a row.
func (m *memory) countBusy(key types.NamespacedName) (n int) {
	m.with(key, func(e *proxyMemory) { n = e.busyCount; e.busyCount++ })
	return n
}

// setQueuedForRecovery records that the attempt's instance is stopped and waits for its turn.
func (m *memory) setQueuedForRecovery(key types.NamespacedName, attempt int64) {
	m.with(key, func(e *proxyMemory) { e.stoppedAttempt = attempt })
}

// queuedForRecovery reports what waitStopped recorded.
func (m *memory) queuedForRecovery(key types.NamespacedName, attempt int64) (yes bool) {
	m.with(key, func(e *proxyMemory) { yes = e.stoppedAttempt == attempt })
	return yes
}

// countFailure counts an error and returns how many came before it in a row.
func (m *memory) countFailure(key types.NamespacedName, now time.Time) (n int) {
	m.with(key, func(e *proxyMemory) { n = e.fail(now) })
	return n
}

// setBackoffEnd records until when the next try after an error is put off.
func (m *memory) setBackoffEnd(key types.NamespacedName, until time.Time) {
	m.with(key, func(e *proxyMemory) { e.until = until })
}

// resetIfRecreated drops what is known of another object of the same name.
func (m *memory) resetIfRecreated(key types.NamespacedName, uid types.UID) {
	m.with(key, func(e *proxyMemory) {
		if e.uid != uid {
			*e = proxyMemory{uid: uid}
		}
	})
}

// unreserve gives back the place in a provider entry.
func (m *memory) unreserve(key types.NamespacedName) {
	m.with(key, func(e *proxyMemory) { e.reservedProvider = "" })
}

func (m *memory) resetFailures(key types.NamespacedName) {
	m.with(key, func(e *proxyMemory) { e.failures = 0 })
}

// lastWrite returns when this process last wrote the status, or messages alone; the zero time for never.
func (m *memory) lastWrite(key types.NamespacedName, messages bool) (t time.Time) {
	m.with(key, func(e *proxyMemory) {
		t = e.written
		if messages {
			t = e.messageWritten
		}
	})
	return t
}

// reserve takes a place in a provider entry with room for limit Proxies, of which recorded (keys) are on record. It
// makes passes that run side by side see each other before their records do.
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
