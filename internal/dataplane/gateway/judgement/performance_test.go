package judgement_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/quality"
)

// servedList returns tries through so many proxies, each of which has got a page.
func servedList(s *judgement.Store, size int) (list []*judgement.Subject) {
	for i := range size {
		try := tryOf(&judgement.Proxy{}, "shop.test")
		try.ExitID = strconv.Itoa(i)
		try.Spec.ID = try.ExitID
		s.Performance.Responded(try, &judgement.Response{Summary: &site.Summary{Grade: site.Served}}, start)
		list = append(list, try)
	}
	return list
}

func TestPerformance_AvoidsAProxyForBrokenBodiesOnlyIfTheyAreItsOwn(t *testing.T) {
	for name, c := range map[string]struct {
		// others counts the other proxies of four that have broken off once, and breaks how often
		// the proxy then does.
		others, breaks int
		avoided        bool
	}{
		"one broken body is chance":          {breaks: 1},
		"a proxy that cuts every body":       {breaks: 4, avoided: true},
		"a site that cuts them for everyone": {others: 2, breaks: 4},
	} {
		s := newStore()
		list := servedList(s, 4)
		for _, other := range list[1 : 1+c.others] {
			s.Performance.BrokeOff(other, start)
		}

		for range c.breaks {
			s.Performance.BrokeOff(list[0], start)
		}
		if got := list[0].Proxy.Reputation.IsAvoided("shop.test", start); got != c.avoided {
			t.Errorf("%s: the proxy is avoided: %t, want %t", name, got, c.avoided)
		}
	}
}

func TestPerformance_RepeatsAFailedControlOnlyWhileAFlakyProxyExplainsIt(t *testing.T) {
	// repeats returns how often the control requests of one check are repeated.
	repeats := func(s *judgement.Store, try *judgement.Subject, sign site.Sign) (n int) {
		for n < 100 && s.Performance.ControlFailed(try, sign, n+1, start) {
			n++
		}
		return n
	}
	for name, c := range map[string]struct {
		flaky bool
		sign  site.Sign
		want  int
	}{
		"a reliable list":                   {sign: site.NoConnection},
		"a flaky list":                      {flaky: true, sign: site.NoConnection, want: 6},
		"a reset may have reached the site": {flaky: true, sign: site.Reset, want: 2},
	} {
		s, try := newStore(), tryOf(&judgement.Proxy{}, "shop.test")
		if c.flaky {
			s.Performance.Group(try, start).AddFailure(quality.Connecting)
		}
		if got := repeats(s, try, c.sign); got != c.want {
			t.Errorf("%s: the control is repeated %d times, want %d", name, got, c.want)
		}
		if got := repeats(s, try, c.sign); got != 0 {
			t.Errorf("%s: the next check of an exit that is shut out is repeated %d times", name, got)
		}
	}
}

func TestPerformance_NamesAForgerOnlyWhileItExists(t *testing.T) {
	isGone := false
	s := judgement.New(judgement.Options{IsGone: func(_, _ string) bool { return isGone }})
	forger, honest := tryOf(&judgement.Proxy{}, "shop.test"), &judgement.Proxy{}
	s.Performance.Forged(forger, start)
	if !s.Performance.Forges(forger.Proxy, start) || s.Performance.Forges(honest, start) {
		t.Error("the finding is not about exactly the proxy that has forged")
	}

	for _, want := range []int{1, 0} {
		var r gatewayapi.Report
		s.Report(&r, false, start)
		if len(r.ProxyFindings) != want {
			t.Errorf("the proxy is gone: %t, and the findings are %+v", isGone, r.ProxyFindings)
		}
		isGone = true
	}
}

func TestPerformance_RenewsAVendorsIDThatIsClearlySlow(t *testing.T) {
	v := &vendor{store: newStore()}
	isRenewed := func(pageTime time.Duration) (renew bool) {
		id, page := v.newID(), judgement.Response{
			Summary: &site.Summary{Grade: site.Served}, Timing: quality.Timing{Wait: pageTime},
		}
		for range 8 {
			renew = v.store.Performance.Responded(id, &page, start).RenewID
		}
		return renew
	}

	for range 8 {
		if isRenewed(200 * time.Millisecond) {
			t.Fatal("an ordinary ID is renewed")
		}
	}

	if !isRenewed(5 * time.Second) {
		t.Error("a slow ID is kept")
	}
}
