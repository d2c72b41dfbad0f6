// Command firstpage measures the memory use of epx run --proxies and its time to the first
// inspected page, and compares that time with epx up followed by epx import. Each proxy in the list
// has its own credentials, which is the most expensive case.
package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"strconv"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/epxup"
	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/demosite"
)

const (
	rounds = 3
	// few and many are the sizes of the lists.
	few, many = 20, 10_000
	// settleTime lets the first probes of all proxies end before the peak memory is read.
	settleTime = 5 * time.Second
)

func main() {
	if len(os.Args) == 4 && os.Args[1] == "crawl" {
		harness.Main(func(ctx context.Context) error { return crawl(ctx, os.Args[2], os.Args[3]) })
		return
	}
	harness.MainInSandbox(run)
}

// crawl is the command that epx run starts. It fetches the page, and waits for the duration settle. It
// then prints the time at which the page arrived, and the peak memory of its parent process in MiB.
func crawl(ctx context.Context, page, settle string) error {
	gateway, err := url.Parse(os.Getenv("EGRESS_GATEWAY"))
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, page, nil)
	if err != nil {
		return err
	}

	resp, err := (&http.Transport{Proxy: http.ProxyURL(gateway)}).RoundTrip(req)
	if err != nil {
		return err
	}
	arrived := time.Now()
	if err := resp.Body.Close(); err != nil || resp.StatusCode != http.StatusOK || resp.Header.Get("X-Egress-Tries") == "" {
		return fmt.Errorf("the page was not delivered with inspection: %s", resp.Status)
	}

	pause, _ := time.ParseDuration(settle)
	harness.Wait(ctx, pause)
	fmt.Println(arrived.UnixNano(), harness.Process(os.Getppid()).PeakMiB())
	return nil
}

// world is a site, and one proxy that stands for all entries of a list.
type world struct {
	*epxup.System
	site  *demosite.HTTPS
	proxy net.Addr
	// probe is the flag --probe-url.
	probe string
}

func newWorld(ctx context.Context, s *harness.Sandbox) (*world, error) {
	site, err := demosite.ServeHTTPS(ctx, netip.MustParseAddr("127.0.0.2"), demosite.NewPages())
	if err != nil {
		return nil, err
	}
	s.OnClose(func() error {
		site.Close()
		return nil
	})

	policy := forwardproxy.DestinationPolicy{Allow: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}}
	proxy, err := forwardproxy.New(forwardproxy.Config{Dial: forwardproxy.NewDialer(policy, netip.Addr{}, 5*time.Second)})
	if err != nil {
		return nil, err
	}
	l, err := (&net.ListenConfig{}).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	s.OnClose(l.Close)
	go proxy.Serve(l) //nolint:errcheck // it ends with its listener

	plain, err := harness.Listen(ctx, "127.0.0.2", &http.Server{Handler: demosite.NewPages()}, nil)
	if err != nil {
		return nil, err
	}
	w := &world{System: epxup.New(s), site: site, proxy: l.Addr(), probe: "--probe-url=" + plain.String() + "/"}
	return w, os.WriteFile(s.File(epxup.SiteCertificates), site.Certificate, 0o600)
}

func (w *world) writeList(entries int) (path string, err error) {
	var list []byte
	for n := range entries {
		list = fmt.Appendf(list, "%s:user%dx:secret%[2]dx\n", w.proxy, n)
	}
	path = w.Sandbox.File("list" + strconv.Itoa(entries) + ".txt")
	return path, os.WriteFile(path, list, 0o600)
}

// measurement is the time until the first page, and the peak memory.
type measurement struct{ seconds, mebibytes float64 }

// crawl runs epx run with the flags, and measures the time since began.
func (w *world) crawl(ctx context.Context, began time.Time, settle time.Duration, flags ...string) (measurement, error) {
	self, err := os.Executable()
	if err != nil {
		return measurement{}, err
	}
	args := append(append([]string{"run", "--inspect"}, flags...), "--", self, "crawl", w.site.URL+"/", settle.String())
	out, err := w.Epx(ctx, args...)
	if err != nil {
		return measurement{}, err
	}

	var arrived int64
	var peak float64
	_, err = fmt.Sscan(out, &arrived, &peak)
	return measurement{time.Unix(0, arrived).Sub(began).Seconds(), peak}, err
}

func (w *world) withList(ctx context.Context, entries int, settle time.Duration) (measurement, error) {
	list, err := w.writeList(entries)
	if err != nil {
		return measurement{}, err
	}
	return w.crawl(ctx, time.Now(), settle, "--proxies="+list, w.probe, "--allow-destinations=127.0.0.0/8", "--site-ca-file="+w.Sandbox.File(epxup.SiteCertificates))
}

func (w *world) withUp(ctx context.Context) (m measurement, err error) {
	list, err := w.writeList(few)
	if err != nil {
		return m, err
	}

	began := time.Now()
	_, err = w.Epx(ctx, "up", "--detach", "--listen=127.0.0.1:0", "--api-listen=127.0.0.1:0",
		"--gateway-arg=--allow-destinations=127.0.0.0/8", "--gateway-arg=--site-ca-file="+w.Sandbox.File(epxup.SiteCertificates))
	if err != nil {
		return m, err
	}
	defer func() { err = errors.Join(err, w.Destroy(context.WithoutCancel(ctx))) }()

	if _, err := w.Epx(ctx, "import", list, "--source=list", w.probe); err != nil {
		return m, err
	}
	return w.crawl(ctx, began, 0)
}

func run(ctx context.Context, s *harness.Sandbox) error {
	if err := s.Build(ctx, "./cmd/..."); err != nil {
		return err
	}
	w, err := newWorld(ctx, s)
	if err != nil {
		return err
	}

	figures := harness.Figures{}
	for range rounds {
		up, upErr := w.withUp(ctx)
		small, smallErr := w.withList(ctx, few, time.Second)
		large, largeErr := w.withList(ctx, many, settleTime)
		if err := errors.Join(upErr, smallErr, largeErr); err != nil {
			return err
		}
		figures.Add("first_page_seconds", small.seconds)
		figures.Add("first_page_vs_epx_up", small.seconds/up.seconds)
		figures.Add("first_page_seconds_10000", large.seconds)
		figures.Add("run_peak_mib", small.mebibytes)
		figures.Add("run_peak_mib_10000", large.mebibytes)
	}

	return figures.Report(
		harness.Unbounded("first_page_seconds", "from the start of epx run with 20 proxies to its first inspected page"),
		harness.AtMost("first_page_vs_epx_up", 0.2, "that time against epx up, epx import and epx run"),
		harness.Unbounded("first_page_seconds_10000", "the time with 10,000 proxies"),
		harness.AtMost("run_peak_mib", 80, "peak resident memory of epx run with 20 proxies"),
		harness.AtMost("run_peak_mib_10000", 192, "the same with 10,000 proxies"),
	)
}
