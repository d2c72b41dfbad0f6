//go:build linux

// Command real measures how many pages a crawler without retries gets from nginx, HAProxy, Apache,
// Varnish, Express and fail2ban when they push back. It prints each figure as
// `bench <name> <value>` and exits with 1 if a bound is missed. It needs Linux, root and
// hack/install servers.
//
// Everything runs in namespaces whose network has only loopback. The rows of rows.yaml run
// concurrently through one epx up, once with inspection and once through plain tunnels. A plain
// retry loop crawls each row too, without a gateway. Each crawl has its own servers, host name and
// exits. The rows with Chromium and curl_cffi follow, and use mirror.
//
// A row is one YAML document in hack/bench/real/rows.yaml, and rows.go beside it describes the fields.
// By default, a row must get all of 200 pages within 150 seconds, with at most 80 rejected requests and
// no exit bought (created beyond the pool's size). It also fails if the server never pushes back.
//
//   - With listed: 20, the exits are 20 imported proxies instead of a pool of four.
//   - With keepUp: true, the crawl may take at most 1.5 times the retry loop's time plus 30
//     seconds. The field margin changes both numbers. If the loop does not finish, only
//     bounds.seconds applies, which is 300 in these rows.
//   - With window, the crawl has more pages than it can get, and must get a share of the possible
//     ones in its last seconds. No retry loop runs.
//   - With loopSpeed: {least: 0.8, goal: 1}, the crawl must get 0.8 times the retry loop's pages a
//     second. Missing the goal is not an error.
//   - With median: true, three crawls run concurrently, and the median of their rejections counts.
//   - With bans: true, the pool may replace only exits that the server has rejected.
//   - With search, further connections crawl /search, and both paths must reach two thirds of their
//     possible speed. No retry loop runs.
//   - With varnish or express, Varnish or express-rate-limit runs behind the web server. The
//     benchmark installs the packages in hack/bench/real/npm with npm ci.
//
// Package retryloop crawls its own copy of each row's server at the same time, except in the rows
// that have a real client or no server. It has as many exits and concurrent requests as the
// gateway's crawl, but connects directly from the exits' addresses and replaces none of them.
//
// The loop has finished when it has every page that is obtainable. It stops after 300 seconds, or
// once all other crawls have ended and it has had no page for ten seconds. A slow loop can
// therefore show as unfinished when ROW selects only short rows.
//
// REALFLAGS='-logs dist/real' keeps a directory of logs for each crawl. The name of the loop's
// directory ends with -loop.
//
// In the rows that use mirror, HAProxy learns the client's ciphers, extensions and curves from one page
// through a plain tunnel. It then accepts only those, only over HTTP/2, and bans each address after 30
// requests. The client must get all 300 pages with mirror, and none in 45 seconds with inspect.
//
// The rows of proxy_rows.go run first, and put real proxies between the gateway and a site. ROW=proxies
// selects all of them. Each row has one epx run --inspect for HTTP and one for HTTPS, and each of those
// uses only the row's proxy. REALFLAGS='-epx FILE' measures another epx in these rows.
//
//   - A link to a host that is down, and one to an unknown name, must fail within six seconds, both
//     before and after the first page.
//   - The summary must count only the site's pages as pages, and must not blame the site that works.
//   - A restart of the proxy must lose no page, and may stop the crawl for at most three seconds
//     longer than the restart lasts. In proxy_privoxy_parent, the proxy's parent restarts instead.
//
// The rows with frameworks: true run next, and ROW=frameworks selects all of them. Scrapy and
// Crawlee each crawl such a row alone, and at the same time behind epx run --inspect. Their
// settings are in their scripts. Summed over the selected rows, each framework must get no fewer
// pages behind the gateway, in at most 1.25 times the time. The goal for each row is 0.8 times the
// framework's own pages a second.
//
// Times are compared only in the rows where the framework gets every page alone, because dropping
// pages shortens a crawl. The line "timed" has the sum of those rows.
//
// A row with mocks uses a profile of package flakyproxy, and is not part of that sum. Behind the
// gateway, each framework must get all of its pages within mostTime times its time alone.
// REALFLAGS='-seed N' generates different proxies.
//
// # The crawls of servers
//
// Each crawl has 8 connections and no Site. Its pool replaces an exit after one ban, and at most
// 100 exits an hour. The exits are local processes, which are replaced much sooner than VMs would
// be. Rejections are counted in the servers' logs, which miss those of a firewall or a stopped
// server. The published figures were measured with conda-forge's control plane.
//
// The retry loop cannot tell a long run of forbidden URLs from a ban, so it is slow in the row
// modsecurity.
//
// # The crawls of frameworks
//
// Each framework fetches 300 pages through ten local proxies, with 16 concurrent requests. A page
// takes one second, so a crawl needs at least 19 seconds, or 40 in the row rate_limit and 38 in
// stated_quota. The measured times include the start of the programs.
//
// Behind the gateway, a framework has the settings of docs/guides/clients.md. Alone, Crawlee has
// proxyUrls and ten retries. Scrapy has no rotation, so it gets the middleware in
// framework_scrapy.py, with ten retries and growing cooldowns. In a row with mocks, the site is
// healthy. A framework alone then gets only the living entries and a timeout of ten seconds, while
// epx gets the whole list. The row long_list has 4,000 pages of 200 ms, and 10,000 mock proxies that
// never fail. Their round trips vary around 150 ms, and a new connection costs 2.5 more of them.
//
// # The crawls through real proxies
//
// The proxies are Squid, tinyproxy, privoxy, Apache, microsocks, ssh -D and proxy-chain. Each
// restart stops the proxy for four seconds.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
	"github.com/egress-proxies/egress-proxies-operator/hack/isolation"
	"github.com/egress-proxies/egress-proxies-operator/hack/needs"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane/assets"
)

const kind isolation.Kind = "bench-real"

// options are the flags, which each stage parses again.
type options struct {
	rows, file, logs, epx string
	tunnels               bool
	watch                 time.Duration
}

// plan names the directories that the first stage has made.
type plan struct{ Dir, Logs string }

func main() {
	var o options
	flag.StringVar(&o.rows, "row", "", "run only the rows with these `names`, separated by commas")
	flag.StringVar(&o.file, "file", "", "read the rows from this `file` instead of rows.yaml")
	flag.StringVar(&o.logs, "logs", "", "keep the logs of the servers, the crawler and epx up in a new directory below this `directory`")
	flag.StringVar(&o.epx, "epx", "", "measure the epx at this absolute `path` in the rows with real proxies, Scrapy or Crawlee")
	flag.BoolVar(&o.tunnels, "tunnels", true, "also crawl through plain tunnels")
	flag.DurationVar(&o.watch, "watch", 0, "print epx top for each row and epx status at this `interval`, and at the end")
	flag.Parse()

	runtime.LockOSThread() // The namespaces end with the thread that has made them.
	needs.CompletePath()
	code := 0
	harness.Main(func(ctx context.Context) error {
		stage, p, err := isolation.Inherited[plan]()
		switch {
		case err != nil:
		case stage == isolation.StageInit:
			code, err = enter(p)
		case stage == isolation.StageInside:
			err = measureAll(ctx, o, p)
		default:
			code, err = isolate(ctx, o)
		}
		return err
	})
	os.Exit(code)
}

// isolate builds the programs, runs the other stages in new namespaces, and returns their exit code.
func isolate(ctx context.Context, o options) (code int, err error) {
	rows, err := selectRows(o)
	if err != nil {
		return 0, err
	}
	if lack := cmp.Or(needs.ForSandbox(), needs.Missing(rows.needed(), "hack/install servers")); lack != "" {
		return 0, errors.New(lack)
	}

	if err := isolation.EndWithGoRun(); err != nil {
		return 0, err
	}
	if _, err := kind.Sweep(); err != nil {
		harness.Note("cannot remove what a killed run has left: %v", err)
	}

	workspace, err := kind.New()
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, workspace.Remove()) }()

	env, err := prepareWorkspace(ctx, o, rows, workspace.Dir)
	if err != nil {
		return 0, err
	}

	cmd, err := workspace.Start(env)
	if err != nil {
		return 0, fmt.Errorf("making namespaces: %w", err)
	}
	defer context.AfterFunc(ctx, func() { _ = cmd.Process.Signal(syscall.SIGTERM) })()
	return isolation.ExitCode(cmd.Wait())
}

// prepareWorkspace does the work that needs the host's network, and returns the environment of the
// next stage.
func prepareWorkspace(ctx context.Context, o options, rows selection, dir string) (env []string, err error) {
	p := plan{Dir: dir, Logs: filepath.Join(dir, "logs")}
	if o.logs != "" {
		if p.Logs, err = filepath.Abs(filepath.Join(o.logs, time.Now().Format("20060102-150405"))); err != nil {
			return nil, err
		}
		harness.Note("the logs are in %s", p.Logs)
	}

	var controlPlane string
	if len(rows.servers) > 0 {
		if controlPlane, err = assets.Ensure(ctx, os.Stderr); err != nil {
			return nil, err
		}
	}
	if slices.Contains(rows.needed(), npm()) {
		if err := installPackages(ctx, dir); err != nil {
			return nil, err
		}
	}
	if programs := rows.programs(o); programs != "" {
		harness.Note("building the programs")
		if err := (&harness.Sandbox{Dir: dir}).Build(ctx, programs); err != nil {
			return nil, err
		}
	}

	env, err = isolation.Environment(isolation.StageInit, p)
	return append(env, assets.EnvDir+"="+controlPlane), err
}

// enter runs as the first process in the namespaces.
func enter(p plan) (int, error) {
	syscall.Umask(0o022) // Apache's user must be able to traverse the directories.
	// An empty /run hides the sockets of the host's services.
	if err := isolation.Enter(p.Dir, isolation.View{Empty: []string{"/run"}}); err != nil {
		return 0, err
	}
	if err := isolation.Loopback(); err != nil {
		return 0, err
	}

	env, err := isolation.Environment(isolation.StageInside, p)
	if err != nil {
		return 0, err
	}
	return isolation.Init(env)
}
