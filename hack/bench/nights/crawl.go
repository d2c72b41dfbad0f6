//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
	"github.com/egress-proxies/egress-proxies-operator/hack/overlay"
)

const (
	pages, exits, connections = 300, 8, 8
	day                       = 24 * time.Hour
	// refillTime is longer than the limit of any row needs to refill its burst.
	refillTime = 4 * time.Second
	startTime  = 30 * time.Second
	// exitNetwork begins the address of each exit, and refusedExit is the one that the site refuses.
	exitNetwork, refusedExit = "127.85.0.", "127.85.0.4"
	// probeHost serves the health checks, which would otherwise count against the site's limit.
	probeHost = "127.87.0.3"
)

// nginxConfig takes the directory, the address, the rate and the burst.
const nginxConfig = `daemon off; master_process off; pid %[1]s/nginx.pid; events {}
http {
  client_body_temp_path %[1]s; proxy_temp_path %[1]s; fastcgi_temp_path %[1]s; uwsgi_temp_path %[1]s; scgi_temp_path %[1]s;
  log_format status $status; access_log %[1]s/access.log status;
  limit_req_zone $binary_remote_addr zone=one:1m rate=%[3]dr/s;
  server {
    listen %[2]s; root %[1]s;
    if ($remote_addr = ` + refusedExit + `) { return 403; }
    location / { limit_req zone=one burst=%[4]d nodelay; try_files /page.html =404; }
  }
}`

// night is what nginx and the clock have seen of one run.
type night struct {
	rejected int
	seconds  float64
}

// crawl is one row with its own directory.
type crawl struct {
	row
	*harness.Sandbox
	// programs has epx and egress-proxy.
	programs *harness.Sandbox
	// site is the address of nginx.
	site string
	// gatewayFlags name the exits.
	gatewayFlags []string
}

func (c *crawl) runNights(ctx context.Context) (nights []night, _ error) {
	if err := errors.Join(c.startSite(ctx), c.startExits(ctx)); err != nil {
		return nil, err
	}

	for past := range nightCount {
		n, err := c.runNight(ctx, time.Duration(past)*day)
		if err != nil {
			return nil, fmt.Errorf("%s, night %d: %w", c.name, past+1, err)
		}
		harness.Note("%s, night %d: %d rejections in %.1f s", c.name, past+1, n.rejected, n.seconds)
		nights = append(nights, n)
		harness.Wait(ctx, refillTime)
	}
	return nights, nil
}

func (c *crawl) startSite(ctx context.Context) (err error) {
	if c.site, err = c.Address(); err != nil {
		return err
	}
	err = errors.Join(
		os.WriteFile(c.File("nginx.conf"), fmt.Appendf(nil, nginxConfig, c.Dir, c.site, c.rate, c.burst), 0o600),
		os.WriteFile(c.File("page.html"), []byte(strings.Repeat("<p>This is the text of the page.</p>\n", 50)), 0o600))
	if err != nil {
		return err
	}
	return c.startServer(ctx, c.site, "nginx", "-e", c.File("error.log"), "-c", c.File("nginx.conf"))
}

func (c *crawl) startExits(ctx context.Context) error {
	var list []byte
	for i := range exits {
		address, err := c.Address()
		if err != nil {
			return err
		}
		list = fmt.Appendln(list, address)
		err = c.startServer(ctx, address, c.programs.File("egress-proxy"),
			"--listen", address, "--exit-address", fmt.Sprint(exitNetwork, i+1), "--allow-destinations", "127.0.0.0/8")
		if err != nil {
			return err
		}
	}

	probe, _, err := harness.Serve(ctx, probeHost, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}), true)
	if err != nil {
		return err
	}
	c.gatewayFlags = []string{"--proxies", c.File("list.txt"), "--probe-url", probe.String(), "--allow-destinations", "127.0.0.0/8"}
	return os.WriteFile(c.File("list.txt"), list, 0o600)
}

// startServer blocks until the program listens at address.
func (c *crawl) startServer(ctx context.Context, address, program string, args ...string) error {
	server, err := c.Launch(ctx, program, nil, args...)
	if err != nil {
		return err
	}
	return server.Await(ctx, startTime, func() error {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

// runNight times the whole of epx run. The start of epx serve does not count.
func (c *crawl) runNight(ctx context.Context, ahead time.Duration) (n night, err error) {
	curl, err := exec.LookPath("curl")
	if err != nil {
		return n, err
	}
	if err := os.Truncate(c.File("access.log"), 0); err != nil {
		return n, err
	}

	flags := slices.Concat([]string{"--job", "bench"}, c.gatewayFlags)
	if c.isServed {
		flags = nil
		defer func() { err = errors.Join(err, c.epx(context.WithoutCancel(ctx), ahead, "down")) }()
		if err := c.epx(ctx, ahead, slices.Concat([]string{"serve", "--detach"}, c.gatewayFlags)...); err != nil {
			return n, err
		}
	}

	began := time.Now()
	err = c.epx(ctx, ahead, slices.Concat([]string{"run", "--inspect"}, flags, []string{
		"--", curl, "--no-progress-meter", "--parallel", "--parallel-immediate", "--parallel-max", fmt.Sprint(connections),
		"--noproxy", "", "--output", os.DevNull, fmt.Sprintf("http://%s/page/[1-%d]", c.site, pages),
	})...)
	n.seconds = time.Since(began).Seconds()
	if err != nil {
		return n, err
	}

	log, err := os.ReadFile(c.File("access.log"))
	statuses := strings.Fields(string(log))
	n.rejected = len(slices.DeleteFunc(slices.Clone(statuses), func(status string) bool { return status == "200" }))
	if served := len(statuses) - n.rejected; served < pages {
		err = errors.Join(err, fmt.Errorf("nginx has served only %d of %d pages", served, pages))
	}
	return n, err
}

// epx runs a command with its clock ahead.
func (c *crawl) epx(ctx context.Context, ahead time.Duration, args ...string) error {
	cmd := harness.Epx(c.programs.File("epx")).Command(ctx, c.Sandbox, args...)
	cmd.Env = append(cmd.Env, overlay.ClockEnv(ahead))
	printed, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Errorf("epx %s: %w\n%s", args[0], err, printed)
	}
	if *isVerbose && args[0] == "run" {
		harness.NoteSummary(c.name, string(printed))
	}
	return nil
}
