//go:build linux

// Command real measures how many pages a crawler without retries gets from nginx, HAProxy, Apache, Varnish, Express and fail2ban when they
// push back. It prints each figure as `bench <name> <value>` and exits with 1 if a bound is missed. It needs Linux, root and hack/install servers.
//
// Everything runs in namespaces whose network has only loopback. The rows of rows.yaml run side by side through one epx up, once with
// inspection and once through plain tunnels. A plain retry loop crawls each row too, without a gateway. Each crawl has its own servers,
// host name and exits. The rows with Chromium and curl_cffi follow, and use mirror.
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
	rows, file, logs string
	tunnels          bool
	watch            time.Duration
}

// plan names the directories that the first stage has made.
type plan struct{ Dir, Logs string }

func main() {
	var o options
	flag.StringVar(&o.rows, "row", "", "run only the rows with these `names`, separated by commas")
	flag.StringVar(&o.file, "file", "", "read the rows from this `file` instead of rows.yaml")
	flag.StringVar(&o.logs, "logs", "", "keep the logs of the servers, the crawler and epx up in a new directory below this `directory`")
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
			err = measure(ctx, o, p)
		default:
			code, err = isolate(ctx, o)
		}
		return err
	})
	os.Exit(code)
}

// isolate builds the programs, runs the other stages in new namespaces, and returns their exit code.
func isolate(ctx context.Context, o options) (code int, err error) {
	rows, err := loadRows(o.file, o.rows)
	if err != nil {
		return 0, err
	}
	if lack := cmp.Or(needs.Room(), needs.Missing(needed(rows), "hack/install servers")); lack != "" {
		return 0, errors.New(lack)
	}
	if err := isolation.EndWithGoRun(); err != nil {
		return 0, err
	}
	if _, err := kind.Sweep(); err != nil {
		harness.Note("cannot remove what a killed run has left: %v", err)
	}
	room, err := kind.New()
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, room.Remove()) }()
	env, err := prepareRoom(ctx, o, rows, room.Dir)
	if err != nil {
		return 0, err
	}
	cmd, err := room.Start(env)
	if err != nil {
		return 0, fmt.Errorf("making namespaces: %w", err)
	}
	defer context.AfterFunc(ctx, func() { _ = cmd.Process.Signal(syscall.SIGTERM) })()
	return isolation.ExitCode(cmd.Wait())
}

// prepareRoom does what needs the host's network, and returns the environment of the next stage.
func prepareRoom(ctx context.Context, o options, rows []row, dir string) (env []string, err error) {
	p := plan{Dir: dir, Logs: filepath.Join(dir, "logs")}
	if o.logs != "" {
		if p.Logs, err = filepath.Abs(filepath.Join(o.logs, time.Now().Format("20060102-150405"))); err != nil {
			return nil, err
		}
		harness.Note("the logs are in %s", p.Logs)
	}
	controlPlane, err := assets.Ensure(ctx, os.Stderr)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(rows, func(r row) bool { return r.Express != "" }) {
		if err := installExpress(ctx, dir); err != nil {
			return nil, err
		}
	}
	harness.Note("building the programs")
	if err := (&harness.Sandbox{Dir: dir}).Build(ctx, "./cmd/..."); err != nil {
		return nil, err
	}
	env, err = isolation.Environment(isolation.StageInit, p)
	return append(env, assets.EnvDir+"="+controlPlane), err
}

// enter is the first process of the namespaces.
func enter(p plan) (int, error) {
	syscall.Umask(0o022) // Apache's user passes through the directories.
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
