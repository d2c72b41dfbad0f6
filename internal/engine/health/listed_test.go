package health

import (
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

func inList(p *fleet.Proxy) {
	p.Mode = v1alpha1.ModeExternal
	p.Source = "list"
}

func TestListed_AProbeOutlastsChanceRefusals(t *testing.T) {
	origin, ca := tlsOrigin(t, status(http.StatusNoContent))
	for name, tc := range map[string]struct {
		refuse          func(net.Conn)
		refusals, tries int32
		ok              bool
	}{
		"two closed sockets": {func(net.Conn) {}, 2, 3, true},
		"one 502":            {says("HTTP/1.1 502 No\r\n\r\n"), 1, 2, true},
		"503 every time":     {says("HTTP/1.1 503 No\r\n\r\n"), 100, 3, false},
		"a wrong password":   {says("HTTP/1.1 407 No\r\n\r\n"), 100, 1, false},
	} {
		var tries atomic.Int32
		p := proxy("a", inList)
		p.Probe = v1alpha1.Probe{URL: "https://" + origin, CABundle: ca, Timeout: enough}
		p.Endpoint = serve(t, func(c net.Conn) {
			if tries.Add(1) <= tc.refusals {
				tc.refuse(c)
				return
			}
			tunnels("HTTP/1.1 200 OK\r\n\r\n", origin)(c)
		})

		if r := NewProber(ProberOptions{}).Probe(t.Context(), TargetOf(p)); r.OK != tc.ok || tries.Load() != tc.tries {
			t.Errorf("%s: got %+v after %d tries, want OK=%t after %d", name, r, tries.Load(), tc.ok, tc.tries)
		}
	}
}

func TestListed_AFailedFirstProbeIsSoonRepeated(t *testing.T) {
	underTest(t, nil, func(r *rig) {
		r.store.Apply(proxy("a", inList))
		r.start()
		r.end(r.take(), bad(v1alpha1.ReasonProxyRefused))
		r.pass(firstVerdictInterval + time.Second)
		r.end(r.take(), good(time.Millisecond))
		r.expect("a Healthy ProbeSucceeded")
	})
}

func TestListed_AWrongPasswordMakesItUnhealthyAndEndsTheQuickProbes(t *testing.T) {
	underTest(t, nil, func(r *rig) {
		r.store.Apply(proxy("a", inList))
		r.start()
		for range 3 {
			r.end(r.take(), Result{Reason: v1alpha1.ReasonProxyAuthFailed, AtProxy: true})
			r.pass(firstVerdictInterval + time.Second)
		}
		r.withheld("after the third failure", fleet.WithheldUnhealthy)
		r.idle()
	})
}

func TestListed_ALongListIsProbedAllAtOnceOnlyAtTheStart(t *testing.T) {
	for name, result := range map[string]Result{
		"accepted": good(time.Millisecond), "refused": bad(v1alpha1.ReasonProxyRefused),
	} {
		underTest(t, nil, func(r *rig) {
			const entries = 300
			var probes atomic.Int32
			r.answer(func(Target) Result {
				probes.Add(1)
				return result
			})

			for n := range entries {
				r.store.Apply(proxy(fmt.Sprint("p", n), inList))
			}
			r.start()
			r.pass(time.Second)

			for range 15 {
				probes.Store(0)
				r.pass(time.Second)
				if n := probes.Load(); n > entries/3 {
					t.Errorf("%s: %d of %d entries were probed in one second", name, n, entries)
				}
			}
		})
	}
}

func TestListed_ItsUserIsToldOfNoProxyObject(t *testing.T) {
	p := proxy("a", inList)
	p.Probe = v1alpha1.Probe{URL: "https://probe.example/", Timeout: enough}
	p.Endpoint = serve(t, says("HTTP/1.1 407 No\r\n\r\n"))
	if r := NewProber(ProberOptions{}).Probe(t.Context(),
		TargetOf(p)); !strings.HasSuffix(r.Message, "its entry in the list") {
		t.Errorf("the message is %q", r.Message)
	}
}

func TestListed_AProbeDoesNotRepeatAPlainRequestAfterA429(t *testing.T) {
	var tries atomic.Int32
	p := proxy("a", inList, observing(serve(t, func(c net.Conn) {
		tries.Add(1)
		says("HTTP/1.1 429 No\r\n\r\n")(c)
	})))

	if r := NewProber(ProberOptions{}).Probe(t.Context(), TargetOf(p)); r.OK || tries.Load() != 1 {
		t.Errorf("got %+v after %d tries, want a failure after 1", r, tries.Load())
	}
}
