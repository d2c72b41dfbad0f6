package sitememory

import (
	"encoding/json/v2"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store"
)

// keyPrefix begins the key of each entry of a Memory. Users have stores with these keys and with the
// structs of this file as JSON, so they may only gain fields.
const keyPrefix = "site/"

func keyOf(c gatewayapi.Crawl) string {
	return keyPrefix + c.Namespace + "/" + c.Principal + "/" + c.Site
}

// storedSite is what is remembered of the crawls of one principal at one site.
type storedSite struct {
	Namespace string `json:"namespace"`
	Site      string `json:"site"`
	Principal string `json:"principal"`
	// Host is one host of the site.
	Host string      `json:"host"`
	Rate *storedRate `json:"rate,omitzero"`
	// Refused has the oldest refusal first.
	Refused []storedRefusal `json:"refused,omitempty"`
}

// storedRate is a gatewayapi.LearnedRate that rejections have confirmed at the time At.
type storedRate struct {
	PerExit      float64   `json:"perExit"`
	Burst        float64   `json:"burst,omitzero"`
	WindowMillis int64     `json:"windowMillis"`
	HoldMillis   int64     `json:"holdMillis,omitzero"`
	Punished     bool      `json:"punished,omitzero"`
	At           time.Time `json:"at"`
}

// storedRefusal says that the site has refused a proxy at the time At.
type storedRefusal struct {
	Name string    `json:"name"`
	ID   string    `json:"id"`
	At   time.Time `json:"at"`
}

func newSite(c gatewayapi.Crawl, host string) *storedSite {
	return &storedSite{Namespace: c.Namespace, Site: c.Site, Principal: c.Principal, Host: host}
}

func (s *storedSite) crawl() gatewayapi.Crawl {
	return gatewayapi.Crawl{Namespace: s.Namespace, Site: s.Site, Principal: s.Principal}
}

func (s *storedSite) size() int     { return 1 + len(s.Refused) }
func (s *storedSite) isEmpty() bool { return s.Rate == nil && len(s.Refused) == 0 }

// latest returns when the site has last shown something.
func (s *storedSite) latest() (at time.Time) {
	if s.Rate != nil {
		at = s.Rate.At
	}
	if n := len(s.Refused); n > 0 && s.Refused[n-1].At.After(at) {
		at = s.Refused[n-1].At
	}
	return at
}

func (s *storedSite) dropRefusals(selects func(storedRefusal) bool) (dropped bool) {
	before := len(s.Refused)
	s.Refused = slices.DeleteFunc(s.Refused, selects)
	return len(s.Refused) < before
}

// expire also drops what a wrong clock has dated far ahead.
func (s *storedSite) expire(now time.Time) (dropped bool) {
	isOver := func(at time.Time) bool { return now.Sub(at).Abs() >= retention }
	if dropped = s.Rate != nil && isOver(s.Rate.At); dropped {
		s.Rate = nil
	}
	return s.dropRefusals(func(r storedRefusal) bool { return isOver(r.At) }) || dropped
}

func storedRateOf(r *gatewayapi.LearnedRate, now time.Time) *storedRate {
	return &storedRate{
		PerExit: r.PerExit, Burst: r.Burst, WindowMillis: int64(r.Window), HoldMillis: int64(r.Hold),
		Punished: r.Punished, At: now.UTC(),
	}
}

// learned returns nil for a nil r.
func (r *storedRate) learned() *gatewayapi.LearnedRate {
	if r == nil {
		return nil
	}
	return &gatewayapi.LearnedRate{
		PerExit: r.PerExit, Burst: r.Burst, Window: gatewayapi.Millis(r.WindowMillis),
		Hold: gatewayapi.Millis(r.HoldMillis), Punished: r.Punished,
	}
}

// Restore implements keeper.Content. It skips an entry that makes no sense.
func (m *Memory) Restore(entries []store.Entry) {
	m.mu.Lock()
	defer m.mu.Unlock()

	if m.restored == nil {
		m.restored = map[gatewayapi.Crawl]*storedSite{}
	}
	for _, e := range entries {
		s := &storedSite{}
		if strings.HasPrefix(e.Key, keyPrefix) && json.Unmarshal(e.Value, s) == nil && e.Key == keyOf(s.crawl()) {
			s.Refused = s.Refused[max(len(s.Refused)-maxRefused, 0):]
			m.restored[s.crawl()] = s
		}
	}
}

// Loaded implements keeper.Content. What crawls have shown meanwhile replaces the stored entries.
func (m *Memory) Loaded() {
	m.mu.Lock()
	defer m.mu.Unlock()

	unsaved := map[gatewayapi.Crawl]struct{}{}
	for crawl := range m.sites.All() {
		unsaved[crawl] = struct{}{}
		delete(m.restored, crawl)
	}
	for _, s := range slices.SortedFunc(maps.Values(m.restored), func(a, b *storedSite) int {
		return a.latest().Compare(b.latest())
	}) {
		m.putLocked(s)
	}
	m.restored, m.unsaved = nil, unsaved
}

// Changes implements keeper.Content.
func (m *Memory) Changes(all bool, now time.Time) (entries []store.Entry) {
	m.mu.Lock()
	defer m.mu.Unlock()

	changed := maps.Clone(m.unsaved)
	clear(m.unsaved)
	if all {
		for crawl := range m.sites.All() {
			changed[crawl] = struct{}{}
		}
	}

	for crawl := range changed {
		e := store.Entry{Key: keyOf(crawl)}
		if s := m.sites.Get(crawl); s != nil {
			if value, err := json.Marshal(s); err == nil { // Otherwise the entry is deleted.
				e.Value = value
			}
			e.TTL = max(s.latest().Add(retention).Sub(now), time.Second)
		}
		entries = append(entries, e)
	}
	return entries
}
