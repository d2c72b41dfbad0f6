package health

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// meter covers every proxy whose name does not begin with "free".
type meter struct {
	bytes atomic.Int64
	spent atomic.Bool
	// monthly names another Budget as the cause.
	monthly atomic.Bool
}

func (m *meter) Charge(_ *fleet.Proxy, used money.Traffic) { m.bytes.Add(used.Bytes) }
func (m *meter) Spent(p *fleet.Proxy) (string, bool) {
	budget := "daily"
	if m.monthly.Load() {
		budget = "monthly"
	}
	return budget, m.spent.Load() && !strings.HasPrefix(p.Key.Name, "free")
}

func metered(t *testing.T, f func(*rig, *meter)) {
	t.Helper()
	m := &meter{}
	underTest(t, func(o *Options) { o.Meter = m }, func(r *rig) { f(r, m) })
}

func (r *rig) answerAll(result Result) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.auto = func(Target) Result { return result }
}

func (r *rig) wantVerdict(name, want string) {
	r.t.Helper()
	if got := healthName(r.health(name)) + " " + r.store.Get(keyOf(name)).Verdict.Reason; got != want {
		r.t.Errorf("%s is %s, want %s", name, got, want)
	}
}

// counting adds the bytes that it passes on.
type counting struct {
	io.Writer
	bytes *atomic.Int64
}

func (c counting) Write(p []byte) (int, error) {
	c.bytes.Add(int64(len(p)))
	return c.Writer.Write(p)
}

func TestProbe_CountsTheBytesOnTheWireOfEveryTry(t *testing.T) {
	origin, ca := tlsOrigin(t, status(http.StatusNoContent))
	for _, scheme := range []string{proxyspec.HTTP, proxyspec.HTTPS, proxyspec.SOCKS5} {
		vendor, target := startVendor(t, scheme)
		vendor.SetFaults(firstExitsFail(2))
		var passed atomic.Int64
		target.Endpoint = serve(t, func(c net.Conn) {
			far, err := net.Dial("tcp", vendor.Address.String())
			if err != nil {
				t.Error(err)
				return
			}
			defer far.Close()
			go io.Copy(counting{c, &passed}, far)
			io.Copy(counting{far, &passed}, c)
		})

		target.Endpoint.Scheme = scheme
		target.Probe = v1alpha1.Probe{URL: "https://" + origin, CABundle: ca, Timeout: enough}
		r := NewProber(ProberOptions{}).Probe(t.Context(), target)

		// The probe does not wait for the alerts that end its four TLS connections, which have 24
		// bytes each and may be nested.
		eventually.Succeeds(t, "the counts agree for "+scheme, func() error {
			if unread := passed.Load() - r.Bytes; !r.OK || r.Requests != 1 || unread < 0 || unread > 5*24 {
				return fmt.Errorf("%+v, but %d bytes have passed", r, passed.Load())
			}
			return nil
		})
	}
}

func TestMeter_IsChargedForFailedProbesToo(t *testing.T) {
	metered(t, func(r *rig, m *meter) {
		r.store.Apply(proxy("a"))
		r.start()
		r.end(r.take(), Result{Reason: v1alpha1.ReasonTimeout, Bytes: 700})
		if got := m.bytes.Load(); got != 700 {
			t.Errorf("%d bytes were charged", got)
		}
	})
}

func TestMeter_PausedProxiesKeepTheirHealthAcrossARestartAndResume(t *testing.T) {
	metered(t, func(r *rig, m *meter) {
		m.spent.Store(true)
		r.store.Apply(proxy("healthy", reported(fleet.Healthy)))
		r.store.Apply(proxy("unhealthy", reported(fleet.Unhealthy)))
		r.store.Apply(proxy("new"))
		r.start()
		r.pass(2 * time.Minute)
		r.idle()
		r.wantVerdict("healthy", "Healthy ProbeSucceeded")
		r.wantVerdict("unhealthy", "Unhealthy ProbesPaused")
		r.wantVerdict("new", "Unknown ProbesPaused")
		r.expect("new Unknown ProbesPaused", "unhealthy Unhealthy ProbesPaused")

		r.answerAll(good(50 * time.Millisecond))
		m.spent.Store(false)
		r.pass(6 * time.Second)
		r.wantVerdict("unhealthy", "Healthy ProbeSucceeded")
		r.wantVerdict("new", "Healthy ProbeSucceeded")
		r.answerAll(bad(v1alpha1.ReasonTimeout))
		r.pass(time.Minute)
		r.wantVerdict("healthy", "Unhealthy Timeout")
	})
}

func TestMeter_TheMessagePromisesNoRefillOfARunsBudget(t *testing.T) {
	if got := messagePaused("--budget"); got != "probes are paused because the --budget of epx run is spent" {
		t.Errorf("got %q", got)
	}
}

func TestMeter_TheMessageNamesTheBudgetThatIsSpentNow(t *testing.T) {
	metered(t, func(r *rig, m *meter) {
		r.answerAll(bad(v1alpha1.ReasonTimeout))
		r.store.Apply(proxy("a"))
		r.start()
		r.pass(2 * time.Minute)
		m.spent.Store(true)

		for _, budget := range []string{"daily", "monthly"} {
			m.monthly.Store(budget == "monthly")
			r.pass(2 * time.Minute)
			want := "probes are paused because the Budget " + budget +
				" is spent; raise its limit, or wait until it refills (the last probes failed with Timeout)"
			if got := r.store.Get(keyOf("a")).Verdict.Message; got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		}
	})
}

// A pool would replace a member that is NotProbed after a long pause.
func TestMeter_TheReasonSurvivesARestartUntilThereIsAVerdict(t *testing.T) {
	metered(t, func(r *rig, _ *meter) {
		r.store.Apply(proxy("a", func(p *fleet.Proxy) {
			p.Reported = fleet.Verdict{Subject: p.Subject(), Reason: v1alpha1.ReasonProbesPaused}
		}))
		r.start()
		if v, _ := r.engine.Verdict(keyOf("a")); v.Reason != v1alpha1.ReasonProbesPaused {
			t.Errorf("%+v", v)
		}
		r.end(r.take(), good(time.Millisecond))
		r.wantVerdict("a", "Healthy ProbeSucceeded")
	})
}

func TestMeter_FailuresFromBeforeAPauseNoLongerCount(t *testing.T) {
	metered(t, func(r *rig, m *meter) {
		replaceable := func(name string) bool {
			yes, _ := r.engine.Replaceable(keyOf(name), proxy(name).Subject())
			return yes
		}

		r.answerAll(bad(v1alpha1.ReasonTimeout))
		for i := range minFailing - 1 {
			r.store.Apply(proxy(fmt.Sprint("paid", i)))
		}
		r.start()
		r.pass(30 * time.Second)
		if !replaceable("paid0") {
			t.Fatal("a dead proxy is not replaceable")
		}

		m.spent.Store(true)
		r.pass(45 * time.Second)
		if replaceable("paid0") {
			t.Error("a paused proxy is replaceable")
		}

		r.store.Apply(proxy("free"))
		r.pass(30 * time.Second)
		if !replaceable("free") {
			t.Error("the paused proxies make the failure of another one look shared")
		}
	})
}
