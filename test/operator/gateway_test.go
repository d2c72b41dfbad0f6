package operator

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"k8s.io/utils/ptr"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/timing"
	api "github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func TestGateway_SpreadsKeepsSessionsAndFollowsBans(t *testing.T) {
	x := newCrawl(t, 172, 10, nil)
	g, other := x.startGateway(), x.startGateway()

	used := map[string]int{}
	for range 1000 {
		used[g.exit(x.site)]++
	}
	for exit, n := range used {
		if len(used) != 10 || n < 90 || n > 110 {
			t.Errorf("%s carried %d of 1,000 connections over %d exits", exit, n, len(used))
		}
	}

	exit := g.exit(x.site, "session=s")
	fatal(t, g.stop(t))
	g = x.startGateway()
	if a, b := other.exit(x.site, "session=s"), g.exit(x.site, "session=s"); a != exit || b != exit {
		t.Errorf("the session was on %s, and is on %s at another replica and on %s after a restart", exit, a, b)
	}

	var open []*tunnel
	for _, replica := range []*gatewayProcess{g, other} {
		tunnel, err := replica.connect(x.site, "session=s")
		fatal(t, err)
		defer tunnel.Close()
		open = append(open, tunnel)
	}

	fatal(t, x.api.ReportSession(t.Context(), "s", api.Report{Result: api.ResultBanned}))
	reported := time.Now()
	for _, tunnel := range open {
		if _, err := tunnel.in.ReadByte(); err != io.EOF {
			t.Fatalf("the banned tunnel did not close: %v", err)
		}
	}
	timing.AtMost(t, "gateway_ban_closes_tunnels", time.Since(reported), time.Second)

	clear(used)
	for range 100 {
		if g.exit(x.site) == exit || other.exit(x.site, "session=s") == exit {
			t.Fatal("the banned exit was used for the site")
		}
		used[g.exit(x.otherSite)]++
	}
	if used[exit] == 0 {
		t.Error("the banned exit is no longer used for other sites")
	}
}

func TestGateway_TwoReplicasNeverExceedACap(t *testing.T) {
	x := newCrawl(t, 173, 2, func(s *v1alpha1.ProxySpec) { s.MaxConcurrentLeases = ptr.To[int32](1) })
	replicas := []*gatewayProcess{x.startGateway(), x.startGateway()}

	var holders sync.Map
	var done atomic.Int32
	defer keepBusy(8, func(worker int) {
		parameters, session := []string{"wait=30"}, fmt.Sprint("s", worker)
		if worker < 4 {
			parameters = append(parameters, "session="+session)
		}

		tunnel, err := replicas[(worker+int(done.Load()))%2].connect(x.site, parameters...)
		if err != nil {
			t.Error(err)
			return
		}
		defer tunnel.Close()

		exit, err := tunnel.begin("/")()
		if holder, taken := holders.LoadOrStore(exit, worker); taken || err != nil {
			t.Errorf("worker %d uses %s together with worker %v (%v)", worker, exit, holder, err)
		}
		if _, err := tunnel.begin("/")(); err != nil {
			t.Error(err)
		}

		holders.Delete(exit)
		fatal(t, x.api.EndSession(t.Context(), session))
		done.Add(1)
	})()
	eventually.True(t, "200 connections", func() bool { return done.Load() >= 200 || t.Failed() })
}

func TestGateway_KilledProxyFailsNoNewConnection(t *testing.T) {
	x := newCrawl(t, 174, 5, nil)
	g := x.startGateway()

	var done atomic.Int32
	var cut sync.Map
	stop := keepBusy(10, func(worker int) {
		var parameters []string
		if worker < 5 {
			parameters = []string{fmt.Sprint("session=", worker)}
		}
		tunnel, err := g.connect(x.site, parameters...)
		if err != nil {
			t.Error(err)
			return
		}

		defer tunnel.Close()
		// Only a tunnel that was open at the time of the kill may break, and a worker has one at a
		// time.
		if _, err := tunnel.begin("/")(); err != nil {
			if _, before := cut.LoadOrStore(worker, true); before {
				t.Errorf("a second tunnel of worker %d broke: %v", worker, err)
			}
		}
		done.Add(1)
	})
	defer stop()

	eventually.True(t, "load", func() bool { return done.Load() > 200 || t.Failed() })

	fatal(t, syscall.Kill(x.processes()[0], syscall.SIGKILL))
	before := done.Load()
	eventually.True(t, "more load", func() bool { return done.Load() > before+500 || t.Failed() })
}

func TestGateway_ServesWhileTheOperatorIsStopped(t *testing.T) {
	tier.Full(t, "the operator stays stopped for a minute")
	x := newCrawl(t, 175, 3, nil)
	g := x.startGateway()
	exit := g.exit(x.site, "session=s", "ttl=20")

	fatal(t, x.operator.Process.Signal(syscall.SIGSTOP))
	use := func() {
		if g.exit(x.site); g.exit(x.site, "session=s", "ttl=20") != exit {
			t.Fatal("the session moved")
		}
	}
	eventually.Within(3*time.Minute).True(t, "a view that is a minute old", func() bool {
		use()
		_, rest, _ := strings.Cut(g.get("/metrics"), "\negress_gateway_view_age_seconds ")
		var age float64
		fmt.Sscan(rest, &age)
		return age > 60
	})

	fatal(t, x.operator.Process.Signal(syscall.SIGCONT))
	eventually.True(t, "the ledger has the session again", func() bool {
		use()
		l, err := x.api.Session(t.Context(), "s")
		return err == nil && l.Proxy.ExitAddress == exit
	})
}

func TestGateway_RollingReplacementCutsNoDownload(t *testing.T) {
	limit := int32(0)
	x := newCrawl(t, 176, 3, func(s *v1alpha1.ProxySpec) {
		if limit == 0 {
			s.MaxConcurrentLeases, s.Attributes = ptr.To[int32](1), map[string]v1alpha1.AttributeValue{"capped": "yes"}
		}
		limit++
	})
	g := x.startGateway()
	g.exit(x.site, "session=idle")

	var downloads []func() (string, error)
	for _, parameters := range [][]string{nil, nil, {"capped=yes"}} {
		tunnel, err := g.connect(x.site, parameters...)
		fatal(t, err)
		defer tunnel.Close()
		finish := tunnel.begin("/held")
		downloads = append(downloads, func() (string, error) { defer tunnel.Close(); return finish() })
	}

	for _, p := range x.all("exists", func(*v1alpha1.Proxy) bool { return true }) {
		x.annotate(p.Name, v1alpha1.AnnotationReplace, "1")
	}
	// After seven seconds the grace period for reconnecting has passed, so only the downloads delay
	// the drains.
	x.all("has drained for a while", func(p *v1alpha1.Proxy) bool {
		if p.Status.Instance.Attempt > 1 {
			t.Fatalf("%s was replaced during a download", p.Name)
		}
		return p.Status.DrainingSince != nil && time.Since(p.Status.DrainingSince.Time) > 7*time.Second
	})

	close(x.release)
	for _, finish := range downloads {
		if exit, err := finish(); err != nil || exit == "" {
			t.Errorf("a download was cut: %q, %v", exit, err)
		}
	}

	x.all("is replaced", func(p *v1alpha1.Proxy) bool {
		return p.Status.Instance.Attempt == 2 && p.Status.Phase == v1alpha1.PhaseReady
	})
	g.exit(x.site, "session=idle")
}

func TestGateway_ServesTLSAndSOCKS5AndDrainsOnSIGTERM(t *testing.T) {
	x := newCrawl(t, 177, 1, nil)
	dir, secure := t.TempDir(), ports.Address(t)
	trusted := trusting(writeCertificate(t, dir))
	g := x.startGateway("--tls-listen", secure, "--tls-cert-file", dir+"/tls.crt", "--tls-key-file", dir+"/tls.key")

	var bodies []io.Reader
	for scheme, address := range map[string]string{"http": g.address, "socks5": g.address, "https": secure} {
		via, transport := g.url(), trusted.Transport.(*http.Transport).Clone()
		via.Scheme, via.Host, transport.Proxy, transport.DisableKeepAlives = scheme, address, http.ProxyURL(via), true
		resp, err := (&http.Client{Transport: transport}).Get("http://" + x.site + "/held")
		fatal(t, err)
		bodies = append(bodies, resp.Body)
	}

	fatal(t, g.Process.Signal(syscall.SIGTERM))
	eventually.True(t, "the gateway is not ready and accepts nothing", func() bool {
		c, err := net.Dial("tcp", g.address)
		if err == nil {
			c.Close()
		}
		return err != nil && strings.Contains(g.get("/readyz"), "stopping")
	})

	close(x.release)
	for _, body := range bodies {
		if exit, err := io.ReadAll(body); err != nil || !strings.HasPrefix(string(exit), "127.0.177.") {
			t.Errorf("got %q, %v", exit, err)
		}
	}
	fatal(t, g.wait(t))
}

func TestGateway_AnswersAWaitingRequestBeyondItsDrain(t *testing.T) {
	x := newCrawl(t, 198, 1, nil)
	fatal(t, x.operator.stop(t))
	x.use(x.startOperator(writeCA(t, t.TempDir()).flags()...))
	x.operator.eventually(t, "/v1/proxies", http.StatusOK)

	arrived := make(chan struct{}, 1)
	site := listen(t, "127.0.0.1:0", handling(t, func(_ http.ResponseWriter, r *http.Request) {
		select {
		case arrived <- struct{}{}:
		default:
		}
		select {
		case <-x.release:
		case <-r.Context().Done():
		}
	}))
	g := x.startGateway("--drain-timeout=0s")

	answered := make(chan error, 1)
	go func() {
		crawler := &http.Client{Transport: &http.Transport{Proxy: http.ProxyURL(g.url(api.Inspect)), DisableKeepAlives: true}}
		resp, err := crawler.Get("http://" + site + "/page")
		if err == nil && resp.StatusCode != http.StatusOK {
			err = errors.New(resp.Status)
		}
		answered <- err
	}()
	<-arrived

	fatal(t, g.Process.Signal(syscall.SIGTERM))
	eventually.True(t, "the gateway is stopping", func() bool { return strings.Contains(g.get("/readyz"), "stopping") })

	close(x.release)
	fatal(t, <-answered)
	fatal(t, g.wait(t))
}
