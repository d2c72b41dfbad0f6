package harness

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
	"github.com/egress-proxies/egress-proxies-operator/test/audit"
	"github.com/egress-proxies/egress-proxies-operator/test/flakyproxy"
)

// script is the command that epx run starts. It prints its environment variables for the benchmark
// to read, and waits until its standard input is closed.
const script = `echo "$EGRESS_GATEWAY $EGRESS_API $DISCOVERY_TOKEN"; read -r line; exit 0`

// The mock proxies accept any credentials.
const proxyUsername, proxyPassword = "customer", "secret"

// SiteHost is the address for the site behind an Upstream.
const SiteHost, probeHost = "127.85.0.1", "127.85.0.2"

// Epx is the path of the program epx.
type Epx string

// FindEpx returns path, or builds the program in the sandbox if path is empty.
func FindEpx(ctx context.Context, s *Sandbox, path string) (Epx, error) {
	if path != "" {
		return Epx(path), nil
	}
	Note("building epx")
	return Epx(s.File("epx")), s.Build(ctx, "./cmd/epx")
}

// Command returns an epx command. It inherits no environment variable, because one could point epx
// to another installation or change its settings.
func (e Epx) Command(ctx context.Context, s *Sandbox, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, string(e), args...)
	cmd.Env = []string{"HOME=" + s.Dir, "TMPDIR=" + s.Dir}
	cmd.WaitDelay = time.Second
	return cmd
}

// Upstream is the mock proxies of a crawl, and what a client must know to use them.
type Upstream struct {
	Pool *flakyproxy.Pool
	// Vendor declares the endpoint as a vendor with IDs. Otherwise the proxies are ordinary lines
	// of a list.
	Vendor, SOCKS bool
	ProbeURL      string
	// Authorities has the CAs of the sites and of the probe's host, in PEM form.
	Authorities []byte
}

// Start serves the probe's host and the pool until ctx ends. siteCA is in PEM form.
func (u *Upstream) Start(ctx context.Context, siteCA []byte, o flakyproxy.Options) error {
	probe, probeCA, err := Serve(ctx, probeHost, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}), false)
	if err != nil {
		return err
	}

	u.ProbeURL = probe.String()
	u.Authorities = slices.Concat(siteCA, probeCA)
	o.Probe = probe.Host
	u.Pool, err = flakyproxy.Start(ctx, o)
	return err
}

// URL returns the URL of an entry of the pool, with credentials.
func (u Upstream) URL(address string) *url.URL {
	proxy := &url.URL{Scheme: "http", User: url.UserPassword(proxyUsername, proxyPassword), Host: address}
	if u.SOCKS {
		proxy.Scheme = "socks5"
	}
	return proxy
}

// Flags returns the flags with which a gateway uses the proxies and trusts the sites.
func (e Epx) Flags(ctx context.Context, s *Sandbox, u Upstream) ([]string, error) {
	flags, err := e.proxyFlags(ctx, s, u)
	flags = append(flags, "--allow-destinations=127.0.0.0/8", "--site-ca-file="+s.File("sites.crt"))
	return flags, errors.Join(err, os.WriteFile(s.File("sites.crt"), u.Authorities, 0o600))
}

// proxyFlags writes the list or the vendor's file, and returns the flags that name it.
func (e Epx) proxyFlags(ctx context.Context, s *Sandbox, u Upstream) ([]string, error) {
	probe := "--probe-url=" + u.ProbeURL
	if !u.Vendor {
		var list []byte
		for _, address := range u.Pool.All {
			list = fmt.Appendln(list, u.URL(address))
		}
		return []string{"--proxies", s.File("list.txt"), probe}, os.WriteFile(s.File("list.txt"), list, 0o600)
	}

	create := e.Command(ctx, s, "create", "vendor", "acme", "--endpoint", u.Pool.All[0], "--username-template={username}"+flakyproxy.IDMarker+"{id}",
		probe, "--dry-run", "--show-secrets")
	create.Env = append(create.Env, "EGRESS_VENDOR_CREDENTIALS="+proxyUsername+":"+proxyPassword)
	create.Stderr = os.Stderr
	manifest, err := create.Output()
	if err != nil {
		return nil, fmt.Errorf("epx create vendor: %w", err)
	}
	return []string{"-f", s.File("vendor.yaml")}, os.WriteFile(s.File("vendor.yaml"), manifest, 0o600)
}

// Gateway is one epx run.
type Gateway struct {
	Process
	URL *url.URL
	// Authority is the CA for inspection, in PEM form.
	Authority []byte
	API       *client.Client
	// Metrics is the address for SentRequests.
	Metrics string

	cmd    *exec.Cmd
	input  io.Closer
	stderr strings.Builder
}

// Crawl starts epx run with the upstream's proxies and the flags in more, such as --inspect, and calls
// crawl. It then closes the log, stops epx, and returns its summary and its counts of sent requests.
func (e Epx) Crawl(ctx context.Context, u Upstream, more []string, log *audit.Log, crawl func(*Gateway) error) (summary string, sent audit.Counts, err error) {
	err = InSandbox(func(s *Sandbox) error {
		flags, err := e.Flags(ctx, s, u)
		if err != nil {
			return err
		}
		g, err := e.Start(ctx, s, slices.Concat(more, flags)...)
		if err != nil {
			return err
		}

		crawlErr := crawl(g)
		log.Close()

		var countErr error
		sent, countErr = SentRequests(ctx, g.Metrics)
		summary, err = g.Stop()
		return errors.Join(crawlErr, countErr, err)
	})
	return summary, sent, err
}

// Start starts epx run with flags that name its proxies, and blocks until it has started its
// command. The caller must stop the Gateway.
func (e Epx) Start(ctx context.Context, s *Sandbox, flags ...string) (*Gateway, error) {
	metrics, err := s.Address()
	if err != nil {
		return nil, err
	}

	args := slices.Concat([]string{"run", "--metrics-listen=" + metrics}, flags, []string{"--", "/bin/sh", "-c", script})
	g := &Gateway{Metrics: metrics, cmd: e.Command(ctx, s, args...)}
	g.cmd.Stderr = &g.stderr
	if g.input, err = g.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	output, err := g.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}

	if err := g.cmd.Start(); err != nil {
		return nil, err
	}
	g.Process = Process(g.cmd.Process.Pid)

	if err := g.connect(ctx, output); err != nil {
		_, stopErr := g.Stop()
		return nil, errors.Join(err, stopErr)
	}
	s.OnClose(func() error { return g.API.Close(ctx) })
	return g, nil
}

// connect reads the output of script.
func (g *Gateway) connect(ctx context.Context, output io.Reader) (err error) {
	var proxy, api, token string
	if _, err := fmt.Fscanln(output, &proxy, &api, &token); err != nil {
		return fmt.Errorf("epx run has not started its command: %w", err)
	}

	if g.URL, err = url.Parse(proxy); err != nil {
		return err
	}
	if g.API, err = client.New(client.Options{BaseURL: api, Token: token}); err != nil {
		return err
	}

	access, err := g.API.Access(ctx)
	g.Authority = []byte(access.CACertificate)
	return err
}

// Stop ends the command, and returns what epx has printed.
func (g *Gateway) Stop() (summary string, err error) {
	defer time.AfterFunc(time.Minute, func() { _ = g.cmd.Process.Kill() }).Stop()
	if err := errors.Join(g.input.Close(), g.cmd.Wait()); err != nil {
		return "", fmt.Errorf("epx run: %w\n%s", err, &g.stderr)
	}
	return g.stderr.String(), nil
}
