package exits

import (
	"fmt"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
)

// pausedVendor follows the pauses of one proxy.
type pausedVendor struct {
	vendorPauses
	now time.Time
}

func newPausedVendor() *pausedVendor { return &pausedVendor{now: time.Unix(1e9, 0)} }

// meet sends a request that gets l at once.
func (v *pausedVendor) meet(host string, l vendorLimit) {
	v.sending("id", host, v.now)
	l.proxyID = "id"
	l.host = host
	l.sent = v.now
	v.limited(l, v.now)
}

func (v *pausedVendor) wait(host string) time.Duration { return max(v.end("id", host).Sub(v.now), 0) }

func (v *pausedVendor) pass(d time.Duration) { v.now = v.now.Add(d) }

// limitOf returns a request's second limit.
func limitOf(m proxyspec.Meaning, retryAfter time.Duration) vendorLimit {
	return vendorLimit{
		response: &proxyspec.VendorError{Meaning: m, RetryAfter: retryAfter}, principal: "team", repeated: true,
	}
}

func TestVendorPauses_GrowWhileTheLimitLasts(t *testing.T) {
	billed := limitOf(proxyspec.SiteLimited, 0)
	billed.billed = true
	for want, l := range map[string]vendorLimit{
		"[2s 4s 8s 16s 32s 1m0s 1m0s]":                limitOf(proxyspec.SiteLimited, 0),
		"[3s 5s 9s 17s 33s 1m1s 1m1s]":                limitOf(proxyspec.AccountLimited, 0),
		"[2s 20s 40s 1m0s 1m0s 1m0s 1m0s]":            billed,
		"[10s 10s 10s 16s 32s 1m0s 1m0s]":             limitOf(proxyspec.SiteLimited, 10*time.Second),
		"[10m0s 10m0s 10m0s 10m0s 10m0s 10m0s 10m0s]": limitOf(proxyspec.SiteLimited, 24*time.Hour),
	} {
		v := newPausedVendor()
		var waits []time.Duration
		for range 7 {
			v.meet("shop", l)
			// another was under way
			v.limited(vendorLimit{response: l.response, proxyID: "id", host: "shop", sent: v.now}, v.now)
			waits = append(waits, v.wait("shop"))
			v.pass(v.wait("shop"))
		}

		if got := fmt.Sprint(waits); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestVendorPauses_BeginOnlyWithLimitsThatAreNoChance(t *testing.T) {
	for name, c := range map[string]struct {
		// events has an l for a request's first limit, an L for its second, and a p for a page.
		events     string
		otherTries int
		retryAfter time.Duration
		want       time.Duration
	}{
		"single limits":                 {events: "llppppppppll"},
		"limits with few pages between": {events: "lplplpl", want: billedVendorPause},
		"a stated end":                  {events: "l", retryAfter: 5 * time.Second, want: 5 * time.Second},
		"a second limit":                {events: "lpL", want: firstVendorPause},
		"a series":                      {events: "lll", want: billedVendorPause},
		"a series after a second limit": {events: "Lll", want: billedVendorPause},
		"the first limits of a burst":   {events: "lllll", otherTries: 95},
	} {
		v := newPausedVendor()
		for _, event := range c.events {
			if event == 'p' {
				v.served("id", "shop", v.now)
				continue
			}

			l := limitOf(proxyspec.SiteLimited, c.retryAfter)
			v.limited(vendorLimit{
				response: l.response, proxyID: "id", host: "shop", sent: v.now,
				billed: true, repeated: event == 'L', otherTries: c.otherTries,
			}, v.now)
		}

		if got := v.wait("shop"); got != c.want {
			t.Errorf("%s: the wait is %v, want %v", name, got, c.want)
		}
	}
}

func TestVendorPauses_EndWithAPageOrWithTime(t *testing.T) {
	limit := limitOf(proxyspec.SiteLimited, 0)
	for name, c := range map[string]struct {
		then func(*pausedVendor)
		want time.Duration
	}{
		"the first request after a pause is alone": {
			func(v *pausedVendor) { v.sending("id", "shop", v.now) }, vendorTestTime,
		},
		"a slow page holds nobody back for longer": {func(v *pausedVendor) {
			v.sending("id", "shop", v.now)
			v.pass(vendorTestTime)
			v.sending("id", "shop", v.now)
		}, 0},
		"its page ends the test": {func(v *pausedVendor) {
			v.sending("id", "shop", v.now)
			v.served("id", "shop", v.now)
		}, 0},
		"an earlier page makes the next pause short": {func(v *pausedVendor) {
			v.served("id", "shop", v.now.Add(-time.Minute))
			v.meet("shop", limit)
		}, firstVendorPause},
		"so does a long time without a limit": {func(v *pausedVendor) {
			v.pass(longestVendorPause + time.Second)
			v.meet("shop", limit)
		}, firstVendorPause},
	} {
		v := newPausedVendor()
		v.meet("shop", limit)
		v.pass(firstVendorPause)
		c.then(v)
		if got := v.wait("shop"); got != c.want {
			t.Errorf("%s: the wait is %v, want %v", name, got, c.want)
		}
	}
}

func TestVendorPauses_ReachOtherHostsOnlyForTheAccountAndWithoutTheStatedEnd(t *testing.T) {
	for meaning, want := range map[proxyspec.Meaning]time.Duration{
		proxyspec.SiteLimited: 0, proxyspec.AccountLimited: firstVendorPause,
	} {
		v := newPausedVendor()
		v.meet("shop", limitOf(meaning, time.Minute))
		if got := v.wait("other"); got != want || !v.end("another proxy", "shop").IsZero() {
			t.Errorf("%s: another host waits for %v, want %v", meaning, got, want)
		}
	}
}

func TestVendorPauses_OfOnePrincipalAreBoundedAndDisplaceNoOther(t *testing.T) {
	v, ofOther := newPausedVendor(), limitOf(proxyspec.SiteLimited, 0)
	ofOther.principal = "other"
	v.meet("shop", ofOther)
	for n := range 2 * maxVendorPauses {
		v.meet(fmt.Sprint("host-", n), limitOf(proxyspec.SiteLimited, 0))
	}

	if got := v.byScope.Size(); got != maxVendorPauses+1 || v.wait("shop") == 0 {
		t.Errorf("there are %d pauses, and the other principal's lasts for %v", got, v.wait("shop"))
	}
}
