package gateway_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/responsebody"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// slowPage is a site whose page trickles in until it breaks. Later requests get the page at once.
type slowPage struct {
	silent, hasLength bool
	// later is the version of the page after the break. The first version is 1.
	later int

	trickle   timing.Signal
	broken    chan struct{}
	refetches atomic.Int32
}

func (p *slowPage) respond(w http.ResponseWriter, v visit) {
	rest := longPage(1)
	w.Header().Set("Content-Type", "text/html")
	if p.hasLength {
		w.Header().Set("Content-Length", fmt.Sprint(len(rest)))
	}

	select {
	case <-p.broken:
		p.refetches.Add(1)
		sendPart(w, longPage(p.later))
		return
	default:
	}

	for n := 70_000; ; n = 10 {
		sendPart(w, rest[:n])
		rest = rest[n:]
		select {
		case <-p.trickle:
			continue
		case <-p.broken:
		case <-v.Context().Done():
		}

		if p.silent {
			<-v.Context().Done()
		}
		panic(http.ErrAbortHandler)
	}
}

// fetchAndBreak asks for the page with a cookie, and breaks it after eleven seconds of the
// gateway's time.
func (p *slowPage) fetchAndBreak(t *testing.T) (*web, inspector, *clocktesting.FakeClock, <-chan fetched) {
	p.trickle = timing.NewSignal()
	p.broken = make(chan struct{})
	w := newWeb(t, p.respond)
	w.addExits("a", "b")
	g, stopped := w.startStoppedInspector()
	began, shop := stopped.Now(), g.openShop()
	head := inBackground(func() *http.Response { return shop.ask("GET", "/", "Host: shop.test\r\nCookie: a=b\r\n") })
	eventually.True(t, "the request arrives", func() bool { return w.count("/") == 1 })
	w.advanceUntil(stopped, responsebody.LongestHold, "the page is passed on", func() bool {
		p.trickle.Send()
		return len(head) > 0
	})

	resp := <-head
	result := inBackground(func() fetched {
		body, err := io.ReadAll(resp.Body)
		return fetched{string(body), err}
	})

	stopped.Step(max(11*time.Second-stopped.Since(began), 0))
	close(p.broken)
	if p.silent {
		w.advanceUntil(stopped, 7*time.Second, "the page is fetched again", func() bool {
			return p.refetches.Load() > 0
		})
	}
	return w, g, stopped, result
}

func forEachSlowPage(t *testing.T, f func(*testing.T, *slowPage)) {
	for name, p := range map[string]*slowPage{
		"cut":                  {},
		"cut with a length":    {hasLength: true},
		"silent":               {silent: true},
		"silent with a length": {silent: true, hasLength: true},
	} {
		t.Run(name, func(t *testing.T) { f(t, p) })
	}
}

func TestSlowPages_APageThatBreaksAfterItWasPassedOnArrivesWhole(t *testing.T) {
	t.Parallel()
	forEachSlowPage(t, func(t *testing.T, p *slowPage) {
		p.later = 1
		w, g, _, result := p.fetchAndBreak(t)
		if got := eventually.Receive(t, "the page", result); got.err != nil || got.body != longPage(1) {
			t.Fatalf("got %d bytes and the error %v, want the whole page", len(got.body), got.err)
		}
		if tries := w.history("/"); !strings.HasSuffix(tries, "resumed ok: ok") {
			t.Errorf("the tries are %s", tries)
		}
		w.want("the requests that count as a resume", fmt.Sprint(g.Stats().Sent["resume"]), "1")
	})
}

func TestSlowPages_APageThatHasChangedEndsWithAnError(t *testing.T) {
	t.Parallel()
	forEachSlowPage(t, func(t *testing.T, p *slowPage) {
		p.later = 2
		w, _, stopped, result := p.fetchAndBreak(t)
		eventually.True(t, "the body ends", func() bool {
			stopped.Step(timing.Recheck)
			return len(result) > 0
		})

		if got := <-result; got.err == nil || !strings.HasPrefix(longPage(1), got.body) {
			t.Errorf("got %d bytes and the error %v, want a true beginning and an error", len(got.body), got.err)
		}
		if tries := w.history("/"); !strings.HasSuffix(tries, ": http_response_incomplete") || p.refetches.Load() == 0 {
			t.Errorf("the tries are %s", tries)
		}
	})
}
