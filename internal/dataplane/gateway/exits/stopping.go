package exits

import "time"

// stoppingWait is how long a request may wait while its client is stopping. It is not zero, because a client may still upload its results.
const stoppingWait = time.Second

// delaysStop reports whether a waiting request keeps its client from stopping. A crawler ends only once all its requests have a response.
func (m *Manager) delaysStop(received time.Time) bool {
	if m.o.ClientStopping == nil || received.IsZero() { // Control requests have no client.
		return false
	}
	return m.o.ClientStopping() && m.o.Clock.Since(received) >= stoppingWait
}

// dismiss is called while r waits, and reports whether that wait must end. The request then gets no further try, which would skip a pause.
func (r *request) dismiss() bool {
	r.dismissed = r.dismissed || r.m.delaysStop(r.query.Received)
	return r.dismissed
}

// keepsWaiting is called while r waits, and reports whether its client still has a use for that.
func (r *request) keepsWaiting() bool { return !r.query.Peer.Left() && !r.dismiss() }
