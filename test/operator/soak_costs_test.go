package operator

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/demovendor"
)

const (
	// vendorPercent is the largest share of pages that the vendor may carry for the sites that do
	// not block the pool.
	vendorPercent = 1
	// The two clients of a small Budget together fetch at most meteredRate bytes of pages per
	// second. That converts a limit in seconds into a limit in bytes.
	meteredPeriod = 250 * time.Millisecond
	meteredPage   = int64(1000 * len("/i0-0/0000000\n"))
	meteredRate   = 2 * meteredPage * int64(time.Second/meteredPeriod)
	// budgetSeconds is the documented number of seconds of traffic by which a Budget may be exceeded.
	budgetSeconds = 2
)

// soakBudget is a small Budget that is spent during the run, on a vendor of its own.
type soakBudget struct {
	*soak
	name, selector string
	limit          int64
	vendor         *demovendor.Vendor
	object         *v1alpha1.Budget

	// spentAt is when a client was first told that the Budget is spent, and lastRejected is when
	// that last happened. timesMu guards both.
	timesMu               sync.Mutex
	spentAt, lastRejected time.Time
}

// addVendors adds the vendor in the tier after the pool, whose Budget is never spent, and two vendors
// with small Budgets. The early Budget is spent before the first takeover, and the late one after it.
func (s *soak) addVendors() {
	if _, end := budget.Month.Around(time.Now()); time.Until(end) < s.length+10*time.Minute {
		s.Fatal("the month would end during the run and refill the Budgets; start it after midnight UTC")
	}

	s.vendors = &meteredCrawl{vendorCrawl: &vendorCrawl{crawl: s.crawl}}
	x, dir := s.vendors, s.TempDir()
	writeCertificate(s.T, dir)
	var err error
	x.certificate, err = os.ReadFile(filepath.Join(dir, "tls.crt"))
	fatal(s.T, err)
	x.key, err = os.ReadFile(filepath.Join(dir, "tls.key"))
	fatal(s.T, err)
	fatal(s.T, s.c.Create(s.Context(), s.credentials(demovendor.Username, demovendor.Password)))

	x.addPricedVendor("http")
	fatal(s.T, s.c.Patch(s.Context(), s.proxy("http"), mergePatch(`{"spec":{"attributes":{"crawl":"mixed"}}}`)))
	x.addBudget("large", `{selector: {name: http}, period: Month, maxBytes: 1000T}`)

	small := func(name, scheme string, seconds int64) *soakBudget {
		b := &soakBudget{soak: s, name: name + "_budget", selector: "name=" + scheme, limit: seconds * meteredRate, vendor: x.addPricedVendor(scheme)}
		b.object = x.addBudget(name, fmt.Sprintf(`{selector: {name: %s}, period: Month, maxCost: "0.%09d"}`, scheme, b.limit*vendorPrice))
		return b
	}
	s.budgets = [2]*soakBudget{small("early", "socks5", 10), small("late", "https", 75)}
}

// countTier counts a page that could have come through the pool or the vendor.
func (s *soak) countTier(site *inspectedSite, exit string) {
	switch {
	case site == s.web.closed:
		s.count("needed_vendor_pages", 1)
	case isVendorExit(exit):
		s.count("needless_vendor_pages", 1)
	default:
		s.count("cheap_pages", 1)
	}
}

func (s *soak) checkTiers() {
	s.wantSome("needed_vendor_pages", "cheap_pages")
	needless := s.counts["needless_vendor_pages"]
	s.atMost("needless_vendor_percent", 100*needless/(needless+s.counts["cheap_pages"]), vendorPercent)
}

// expects reports whether r was rejected for a spent Budget, and the vendor's own count confirms
// that the Budget is spent.
func (b *soakBudget) expects(r *inspectedRequest) bool {
	b.timesMu.Lock()
	defer b.timesMu.Unlock()
	if r.err == nil && !b.spentAt.IsZero() && r.sent.Sub(b.spentAt) > budgetSeconds*time.Second {
		b.count(b.name+"_pages_after_the_end", 1)
	}

	if !errors.Is(r.err, errBudgetSpent) || b.vendor.Bytes() < b.limit*98/100 {
		return false
	}

	b.lastRejected = time.Now()
	if b.spentAt.IsZero() {
		b.spentAt = b.lastRejected
		b.note("the %s is spent", b.name)
	}
	b.count(b.name+"_rejections", 1)
	return true
}

func (s *soak) checkBudgets() {
	for _, b := range s.budgets {
		for _, outage := range s.outages {
			switch {
			case outage.from.Before(b.spentAt):
				s.count("takeovers_while_spending", 1)
			case outage.to.Before(b.lastRejected):
				s.count("takeovers_after_spending", 1)
			}
		}
		s.wantSome(b.name + "_rejections")
		s.atMost(b.name+"_excess_seconds", float64(b.vendor.Bytes()-b.limit)/float64(meteredRate), budgetSeconds)
		s.atMost(b.name+"_pages_after_the_end", s.counts[b.name+"_pages_after_the_end"], 0)
	}

	s.wantSome("takeovers_while_spending", "takeovers_after_spending")
	for _, b := range s.budgets {
		s.vendors.awaitBudget(b.object, "is still spent", func() bool { return saysExhausted(b.object) })
	}
}
