package pushback_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/preset"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const unblockerPrice = money.Unit / 1000

// unblocker is a vendor that bills requests, and has errors of its own.
type unblocker struct {
	spec *v1alpha1.Rotating
	// ownError returns nil to pass a request on. It gets the time since the crawl began.
	ownError    func(host string, at time.Duration) *rejection
	billsErrors bool
	// affordable is the number of requests that its Budget pays for.
	affordable int64
	// pages is how many pages its crawl has.
	pages int

	began            time.Time
	budget           *budget.Spec
	book             *budget.Book
	requests, billed atomic.Int64
}

func newUnblocker(t *testing.T, name string) *unblocker {
	presets, err := preset.All()
	if err != nil {
		t.Fatal(err)
	}
	spec := presets[slices.IndexFunc(presets, func(p preset.Preset) bool { return p.Name == name })].Spec(nil)
	return &unblocker{spec: spec, affordable: 120, pages: 100, ownError: func(string, time.Duration) *rejection { return nil }}
}

func (u *unblocker) setBudget(book *budget.Book) {
	u.budget = &budget.Spec{ID: "uid", Namespace: "ns", Name: "all", Period: budget.Month, Measure: budget.Cost, Limit: u.affordable * int64(unblockerPrice)}
	u.book = book
	book.SetBudgets([]*budget.Spec{u.budget})
}

// throughUnblocker is the transport.Sender of a fleet that has only the unblocker.
type throughUnblocker struct {
	*unblocker
	sites *sites
}

func (u throughUnblocker) RoundTrip(ctx context.Context, req *message.Request, a *transport.Attempt) (*message.Response, *transport.Fault) {
	ctx, cancel := context.WithTimeout(ctx, a.ResponseTimeout)
	defer cancel()
	if !a.User.Attach(&stream{cut: cancel}) {
		return nil, &transport.Fault{}
	}

	connected(a)
	if ctx.Err() != nil { // its Budget is spent
		return nil, &transport.Fault{Progress: transport.Connected}
	}

	a.Connected = nil
	u.requests.Add(1)
	own := u.ownError(req.Host, time.Since(u.began))
	if own == nil || u.billsErrors {
		u.billed.Add(1)
	}

	if own != nil {
		sleep(ctx, u.sites.roundTrip)
		return explained(a, message.Head{Status: own.status, Fields: own.fields})
	}

	resp, fault := u.sites.RoundTrip(ctx, req, a)
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return nil, &transport.Fault{Cause: transport.TimedOut, Progress: transport.Sent}
	}
	return resp, fault
}

// explained applies the vendor's rules as the real transport does.
func explained(a *transport.Attempt, head message.Head) (*message.Response, *transport.Fault) {
	if own, isOwn := errors.AsType[*proxyspec.VendorError](a.Proxy.Explain(&head, func() []byte { return nil })); isOwn {
		return nil, &transport.Fault{Cause: transport.Explained, Progress: transport.Sent, Vendor: own}
	}
	return &message.Response{Head: head, Body: &message.Buffer{}}, nil
}

// crawl fetches its pages through u alone. It fails the test unless the usage and the Budget agree
// with the bill, and no site is blamed.
func (u *unblocker) crawl(t *testing.T, s *setup) (r *result) {
	s.pages = u.pages
	s.members = 0
	s.listed = true
	s.vendor = true
	s.perRequest = unblockerPrice
	s.unblocker = u
	s.model = always(nil)

	inBubble(t, func(t *testing.T) {
		w := newWorld(t, *s)
		defer w.stop()
		u.began = w.began
		r = w.crawl()

		report, err := w.client.UsageReport(t.Context(), client.UsageByPrincipal, w.began.Add(-time.Hour), time.Time{})
		w.must(err)
		used, bill := report.Usage[0], money.Amount(u.billed.Load())*unblockerPrice
		status, _ := u.book.Status(u.budget, time.Now())

		figures := fmt.Sprintf("%v; %d requests, a bill of %v; counted: %d tries, a cost of %s, %v of the Budget; failures: %v",
			r, u.requests.Load(), bill, used.Results.Tries, used.Cost, status.Spent.Cost, r.failures)
		t.Log(figures)

		if used.Cost != bill.String() || status.Spent.Cost != bill || used.Results.Tries != u.requests.Load() {
			t.Error("the counts differ from the vendor's")
		}
		if len(r.findings) > 0 || r.blockedTries > 0 {
			t.Error("the site is blamed")
		}
	})
	return r
}

func during(from, to time.Duration, r *rejection) func(string, time.Duration) *rejection {
	return func(_ string, at time.Duration) *rejection {
		if at < from || at >= to {
			return nil
		}
		return r
	}
}

func zyteError(code int, errorType string) *rejection {
	return status(code).with("Zyte-Error-Type", errorType)
}

var (
	zyteAccountLimit = zyteError(http.StatusTooManyRequests, "/limits/over-user-limit")
	zyteDomainLimit  = zyteError(http.StatusTooManyRequests, "/limits/over-domain-limit")
	brightDataLimit  = status(http.StatusTooManyRequests).with("x-brd-error", "The request was auto-throttled").with("x-brd-error-code", "sr_rate_limit")
)

func TestUnblocker_EightSecondsOfItsLimitCostNoPageAndTheBillIsCounted(t *testing.T) {
	for name, c := range map[string]struct {
		preset      string
		limit       *rejection
		billsErrors bool
	}{
		"Zyte's 429":                   {"zyte", zyteAccountLimit, false},
		"Zyte's 429 for a domain":      {"zyte", zyteDomainLimit, false},
		"Zyte's 503":                   {"zyte", zyteError(http.StatusServiceUnavailable, "/limits/over-global-limit"), false},
		"Bright Data's 429, if free":   {"brightdata", brightDataLimit, false},
		"Bright Data's 429, if billed": {"brightdata", brightDataLimit, true},
	} {
		for seed := range seedCount() {
			t.Run(fmt.Sprint(name, ", seed ", seed), func(t *testing.T) {
				s, u := newSetup(seed), newUnblocker(t, c.preset)
				s.pageTime = time.Second
				s.gateways = 1 + seed%2
				s.sessions = c.preset == "brightdata" && seed%2 == 1
				u.ownError = during(2*time.Second, 10*time.Second, c.limit)
				u.billsErrors = c.billsErrors
				if c.preset == "brightdata" {
					u.spec.FreeErrors = !c.billsErrors
				}

				// Each client meets the limit once, and each gateway tests it at most twice in vain.
				r, most := u.crawl(t, s), int64(s.pages+s.clients+2*s.gateways)
				if requests := u.requests.Load(); r.delivered != s.pages || requests > most || requests == int64(s.pages) {
					t.Errorf("the vendor has got %d requests, want more than one for each page and at most %d", requests, most)
				}
			})
		}
	}
}

func TestUnblocker_ALimitForOneSiteLeavesTheOthersAlone(t *testing.T) {
	// A site could forge the second limit, which is for the whole account, in order to stop the
	// crawl of the other sites.
	for most, limit := range map[time.Duration]*rejection{15 * time.Second: zyteDomainLimit, 25 * time.Second: zyteAccountLimit} {
		s, u := newSetup(0), newUnblocker(t, "zyte")
		s.pageTime = time.Second
		s.otherHostEvery = 100

		u.ownError = func(host string, _ time.Duration) *rejection {
			if host == mainHost {
				return nil
			}
			return limit
		}

		if r := u.crawl(t, s); r.delivered != s.pages-1 || r.lastPage > most+time.Second || r.failures["503 vendor_limited"] != 1 {
			t.Errorf("the last page has arrived after %v, want at most %v", r.lastPage, most)
		}
	}
}

func TestUnblocker_ALimitOfTheAccountPausesEverySite(t *testing.T) {
	s, u := newSetup(0), newUnblocker(t, "zyte")
	s.manyHosts = true
	u.ownError = during(0, time.Minute, zyteAccountLimit)
	if r := u.crawl(t, s); r.delivered != s.pages || u.requests.Load() > int64(s.pages+s.clients+5) {
		t.Error("pages were lost, or the limit was tested too often")
	}
}

func TestUnblocker_ASteadyLimitIsMostlyUsed(t *testing.T) {
	for _, pageTime := range []time.Duration{time.Second, 20 * time.Second} {
		s, u := newSetup(0), newUnblocker(t, "zyte")
		s.clients = 50
		s.pageTime = pageTime

		var passed [1000]atomic.Int64
		u.ownError = func(_ string, at time.Duration) *rejection {
			if passed[at/(10*time.Second)].Add(1) > 20 {
				return zyteAccountLimit
			}
			return nil
		}

		if r := u.crawl(t, s); r.delivered != s.pages || r.took > 100*time.Second+pageTime {
			t.Error("100 pages at two a second have taken more than twice as long as they must")
		}
	}
}

func TestUnblocker_FreeErrorsNeverLetABudgetBeExceeded(t *testing.T) {
	for seed := range seedCount() {
		s, u := newSetup(seed), newUnblocker(t, "zyte")
		s.pageTime = 5 * time.Second
		s.jitter = 0.5
		u.affordable = 40

		u.ownError = func(string, time.Duration) *rejection {
			if u.requests.Load()%3 == 0 {
				return zyteError(520, "/download/temporary-error")
			}
			return nil
		}

		if r := u.crawl(t, s); u.billed.Load() > u.affordable || r.delivered < int(u.affordable)-s.clients {
			t.Errorf("the Budget pays for %d requests", u.affordable)
		}
	}
}

func TestUnblocker_ASlowPageArrivesWithinTheVendorsTimeoutAndIsChargedBeyondIt(t *testing.T) {
	for delay, want := range map[time.Duration]string{200 * time.Second: "100 pages for 100 requests", 220 * time.Second: "99 pages for 101 requests"} {
		s, u := newSetup(0), newUnblocker(t, "brightdata")
		u.spec.FreeErrors = true
		s.delay = func(v *visit) time.Duration {
			if strings.HasSuffix(v.url, "/17") {
				return delay
			}
			return 0
		}

		r := u.crawl(t, s)
		if got := fmt.Sprint(r.delivered, " pages for ", u.billed.Load(), " requests"); got != want {
			t.Errorf("a page of %v: got %s, want %s", delay, got, want)
		}
	}
}
