package send

import (
	"strings"
	"sync"
	"time"

	"k8s.io/utils/clock"
	"k8s.io/utils/lru"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
)

// These constants bound what is remembered about the forms that proxies accept. A proxy that is
// forgotten costs one more refusal.
const (
	maxFormRecords = 16384
	formLifetime   = 10 * time.Minute
)

// formKey includes the site's port, because proxies allow tunnels to some ports and not to others.
type formKey struct{ proxyID, port string }

func formKeyOf(o *Order) formKey {
	address := o.Request.Address
	return formKey{proxyID: o.Attempt.ProxyID, port: address[strings.LastIndexByte(address, ':')+1:]}
}

// formRecord is what one proxy's responses have shown.
type formRecord struct {
	// workedUntil says for each form until when its last page counts.
	workedUntil [transport.Tunnelled + 1]time.Time
	// preferred is the form that requests try first until preferredUntil.
	preferred      transport.Form
	preferredUntil time.Time
	// plainIsDoubted says that the next plain request tries a tunnel first.
	plainIsDoubted bool
}

// formMemory remembers in which forms each proxy has brought pages. It is safe for concurrent use.
type formMemory struct {
	clock clock.PassiveClock

	// mu guards the values in records, which are of the type *formRecord.
	mu      sync.Mutex
	records *lru.Cache
}

func newFormMemory(c clock.PassiveClock) *formMemory {
	return &formMemory{clock: c, records: lru.New(maxFormRecords)}
}

func (m *formMemory) recordLocked(key formKey) *formRecord {
	value, _ := m.records.Get(key)
	record, found := value.(*formRecord)
	if !found {
		record = &formRecord{}
		m.records.Add(key, record)
	}
	return record
}

// choose returns the form that a request tries first, if its client has used the form asked.
func (m *formMemory) choose(key formKey, asked transport.Form) transport.Form {
	m.mu.Lock()
	defer m.mu.Unlock()

	switch r := m.recordLocked(key); {
	case m.clock.Now().Before(r.preferredUntil):
		return r.preferred
	case r.plainIsDoubted && asked == transport.Plain:
		r.plainIsDoubted = false
		return transport.Tunnelled
	}
	return asked
}

// hasWorked reports whether the form has recently brought a page. A refusal is then about one URL
// or one site, and the other form would only repeat it.
func (m *formMemory) hasWorked(key formKey, form transport.Form) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.clock.Now().Before(m.recordLocked(key).workedUntil[form])
}

// doubtPlain notes that the proxy may have refused a plain request that cannot be sent again. The
// next request tries the tunnel in its place, or a crawl of POSTs would never find the right form.
func (m *formMemory) doubtPlain(key formKey) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.recordLocked(key).plainIsDoubted = true
}

// notePage notes that the form has brought a page. isSubstitute says that it was used in place of
// the other form.
func (m *formMemory) notePage(key formKey, form transport.Form, isSubstitute bool) {
	m.mu.Lock()
	defer m.mu.Unlock()

	r, now := m.recordLocked(key), m.clock.Now()
	r.workedUntil[form] = now.Add(formLifetime)

	// Each page prolongs the preference for tunnels, because trying the plain form again can lose a
	// POST. Trying a tunnel again loses nothing.
	isPreferred := r.preferred == form && now.Before(r.preferredUntil)
	if isSubstitute && (!isPreferred || form == transport.Tunnelled) {
		r.preferred = form
		r.preferredUntil = now.Add(formLifetime)
	}
}
