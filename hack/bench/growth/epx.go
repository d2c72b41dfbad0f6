package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"runtime/pprof"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli"
)

// inspectorSocket is in the home directory of epx, which is the sandbox.
const inspectorSocket = "inspector.sock"

// runEpx runs the main function of epx, together with a server that reports on the process. epx
// itself cannot report how long it has waited for a lock.
func runEpx() int {
	runtime.GOMAXPROCS(2)
	runtime.SetMutexProfileFraction(10)
	l, err := net.Listen("unix", filepath.Join(os.Getenv("HOME"), inspectorSocket))
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		return 1
	}

	var profile bytes.Buffer
	mux := http.NewServeMux()
	mux.HandleFunc("/lock", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, secondsWaitedForExits()) })
	mux.HandleFunc("/begin", func(http.ResponseWriter, *http.Request) { _ = pprof.StartCPUProfile(&profile) })
	mux.HandleFunc("/end", func(w http.ResponseWriter, _ *http.Request) {
		pprof.StopCPUProfile()
		_, _ = profile.WriteTo(w)
	})
	go (&http.Server{Handler: mux}).Serve(l) //nolint:errcheck // it ends with the process
	return cli.Run(append([]string{"epx"}, os.Args[1:]...), os.Stdin, os.Stdout, os.Stderr)
}

// secondsWaitedForExits sums the time that goroutines have waited for mutexes that package exits
// held. The mutex profile attributes a wait to the caller of Unlock.
func secondsWaitedForExits() float64 {
	var text strings.Builder
	_ = pprof.Lookup("mutex").WriteTo(&text, 1)

	var perSecond, cycles, total float64
	followsUnlock := false
	for line := range strings.Lines(text.String()) {
		switch {
		case strings.HasPrefix(line, "cycles/second="):
			_, _ = fmt.Sscanf(line, "cycles/second=%g", &perSecond)
		case strings.Contains(line, " @ "):
			_, _ = fmt.Sscan(line, &cycles)
		case followsUnlock && strings.Contains(line, "/gateway/exits."):
			total += cycles
		}
		followsUnlock = strings.Contains(line, "sync.(*Mutex).Unlock")
	}
	return total / perSecond
}

// setup describes a run of epx.
type setup struct {
	// name is the name of the CPU profile.
	name    string
	proxies int
	// rate is the total rate limit of a Site for the host shop. If it is empty, there is no Site.
	rate string
	// respond is passed to the mock.
	respond func(host string, proxy int) string
}

// gateway is a running epx.
type gateway struct {
	*harness.Gateway
	setup
	inspector *http.Client
}

const siteManifest = `apiVersion: crawl.example.com/v1alpha1
kind: Site
metadata: {name: shop}
spec: {hosts: [%s], rateLimit: {total: %s}}
`

// with starts epx, and calls use once epx has started its command.
func (u setup) with(ctx context.Context, use func(*gateway) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	return harness.InSandbox(func(s *harness.Sandbox) error {
		flags, err := u.flags(ctx, s)
		if err != nil {
			return err
		}

		self, err := os.Executable()
		if err != nil {
			return err
		}
		started, err := harness.Epx(self).Start(ctx, s, flags...)
		if err != nil {
			return err
		}
		defer started.Stop() //nolint:errcheck // epx fails a run that has lost pages, which some rows do on purpose

		dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", s.File(inspectorSocket))
		}
		return use(&gateway{Gateway: started, setup: u, inspector: &http.Client{Transport: &http.Transport{DialContext: dial}}})
	})
}

// flags starts the mock, and writes the files that the flags name.
func (u setup) flags(ctx context.Context, s *harness.Sandbox) ([]string, error) {
	address, err := mock{u.respond}.listen(ctx)
	if err != nil {
		return nil, err
	}

	var list []byte
	for n := range u.proxies {
		list = fmt.Appendf(list, "%s:%d:secret\n", address, n)
	}
	if err := os.WriteFile(s.File("list.txt"), list, 0o600); err != nil {
		return nil, err
	}

	flags := []string{"--inspect", "--wait=5m", "--proxies", s.File("list.txt"), "--probe-url=http://" + probeHost + "/", "--probe-interval=10m"}
	if u.rate == "" {
		return flags, nil
	}
	return append(flags, "-f", s.File("site.yaml")), os.WriteFile(s.File("site.yaml"), fmt.Appendf(nil, siteManifest, shop, u.rate), 0o600)
}

func (g *gateway) inspect(ctx context.Context, path string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://epx"+path, http.NoBody)
	if err != nil {
		return nil, err
	}
	resp, err := g.inspector.Do(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	return io.ReadAll(resp.Body)
}

// cost is what epx has used, in seconds.
type cost struct{ cpu, lockWait float64 }

func (g *gateway) costSoFar(ctx context.Context) (c cost, err error) {
	text, err := g.inspect(ctx, "/lock")
	if err == nil {
		_, err = fmt.Sscan(string(text), &c.lockWait)
	}
	c.cpu = g.CPUSeconds()
	return c, err
}

// measure returns the CPU time and the lock waits of epx while work runs.
func (g *gateway) measure(ctx context.Context, work func() error) (cost, error) {
	if *profiles != "" {
		if _, err := g.inspect(ctx, "/begin"); err != nil {
			return cost{}, err
		}
		defer g.saveProfile(ctx)
	}

	before, err := g.costSoFar(ctx)
	if err != nil {
		return cost{}, err
	}
	if err := work(); err != nil {
		return cost{}, err
	}
	cpu := g.CPUSeconds() - before.cpu
	after, err := g.costSoFar(ctx)
	return cost{cpu: cpu, lockWait: after.lockWait - before.lockWait}, err
}

func (g *gateway) saveProfile(ctx context.Context) {
	profile, err := g.inspect(ctx, "/end")
	if err == nil {
		err = os.WriteFile(filepath.Join(*profiles, g.name+".pprof"), profile, 0o600)
	}
	if err != nil {
		harness.Note("no profile of %s: %v", g.name, err)
	}
}
