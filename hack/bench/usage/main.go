// Command usage measures the cost of keeping 35 days of usage for 10,000 sites: the space in each
// store, the operator's heap, and the run time of epx usage. Every site has traffic, blocks and
// both kinds of cost in every retained hour and day.
package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"time"

	"github.com/go-logr/logr"
	"github.com/redis/go-redis/v9"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store/file"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store/valkey"
)

const (
	mebibyte = 1 << 20
	runs     = 7
)

func main() { harness.MainInSandbox(run) }

func run(ctx context.Context, box *harness.Sandbox) error {
	if err := box.Build(ctx, "./cmd/epx"); err != nil {
		return err
	}

	address, err := box.Valkey()
	if err != nil {
		return err
	}
	remote := redis.NewClient(&redis.Options{Addr: address})
	box.OnClose(remote.Close)
	path := box.File("leases.db.usage")
	stores := []store.Store{file.New(path), valkey.New(valkey.Config{Addresses: []string{address}}, "bench:usage")}

	c := newCrawl()
	harness.Note("writing 35 days")
	if err := c.fill(ctx, stores); err != nil {
		return err
	}

	figures := harness.Figures{}
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	figures.Add("usage_file_mib", float64(info.Size())/mebibyte)
	used, err := strconv.ParseFloat(remote.InfoMap(ctx, "memory").Item("Memory", "used_memory"), 64)
	if err != nil {
		return fmt.Errorf("reading the memory of Valkey: %w", err)
	}
	figures.Add("usage_valkey_mib", used/mebibyte)

	var archive *usage.Archive
	for _, s := range stores {
		if archive, err = restart(ctx, s, c, figures); err != nil {
			return err
		}
	}

	ref, err := newReference(c.sites)
	if err != nil {
		return err
	}
	if err := timeCommand(ctx, box, archive, ref, figures); err != nil {
		return err
	}

	return figures.Report(
		harness.AtMost("usage_file_mib", 200, "MiB of the file"),
		harness.AtMost("usage_valkey_mib", 200, "MiB of Valkey's memory"),
		harness.AtMost("usage_heap_mib", 30, "MiB of live heap, with the current hour"),
		harness.Unbounded("usage_load_seconds", "seconds to load a store"),
		harness.AtMost("usage_epx_ratio", 1.5, "time of epx usage --since 35d ÷ that of the reference"),
		harness.Unbounded("usage_reference_seconds", "seconds to decompress 35 days of counters and encode them as JSON with the standard library"),
		harness.Unbounded("usage_epx_seconds", "seconds of epx usage --since 35d"),
		harness.Unbounded("usage_epx_cpu_seconds", "CPU seconds of that in epx and the API together"),
	)
}

// restart loads a store as a new leader does, and then adds one hour of traffic.
func restart(ctx context.Context, s store.Store, c *crawl, figures harness.Figures) (*usage.Archive, error) {
	before := liveHeap()
	began := time.Now()
	archive := usage.NewArchive(clock.RealClock{}, logr.Discard())
	_, err := s.Load(ctx, archive.Restore)
	if err := errors.Join(err, s.Close()); err != nil {
		return nil, err
	}
	archive.Loaded()
	figures.Add("usage_load_seconds", time.Since(began).Seconds())

	archive.SetFleet(c.fleet)
	c.count(archive, 1)
	archive.Changes(false, time.Now())
	figures.Add("usage_heap_mib", (liveHeap()-before)/mebibyte)
	return archive, nil
}

func liveHeap() float64 {
	runtime.GC()
	runtime.GC() // The second collection empties each sync.Pool.
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc)
}

// timeCommand runs the built epx against an API that serves archive. The reference runs before each
// command, because the speed of a shared machine changes within seconds.
func timeCommand(ctx context.Context, box *harness.Sandbox, archive *usage.Archive, ref *reference, figures harness.Figures) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	address, err := serve(ctx, archive)
	if err != nil {
		return err
	}

	for range runs {
		referenceTook, err := ref.measure()
		if err != nil {
			return err
		}

		cmd := exec.CommandContext(ctx, box.File("epx"), "usage", "--since", "35d", "--limit", "0")
		cmd.Env = []string{"EGRESS_API=http://" + address, "DISCOVERY_TOKEN=" + harness.Token, "HOME=" + box.Dir}
		began := time.Now()
		before := harness.CPUTime()
		out, err := cmd.CombinedOutput()
		took := time.Since(began)
		if err != nil {
			return fmt.Errorf("%w\n%s", err, out)
		}

		figures.Add("usage_epx_cpu_seconds", (harness.CPUTime() - before + cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds())
		figures.Add("usage_epx_seconds", took.Seconds())
		figures.Add("usage_reference_seconds", referenceTook.Seconds())
		figures.Add("usage_epx_ratio", took.Seconds()/referenceTook.Seconds())
		if n := bytes.Count(out, []byte(".example")); n != sites {
			return fmt.Errorf("epx usage has printed %d of %d sites", n, sites)
		}
	}
	return nil
}

func serve(ctx context.Context, archive *usage.Archive) (address string, _ error) {
	proxies := fleet.NewStore()
	ledger, err := lease.New(lease.Options{Fleet: proxies, Clock: clock.RealClock{}})
	if err != nil {
		return "", err
	}
	api, err := server.New(server.Options{Token: harness.Token, Fleet: proxies, Ledger: ledger, Clock: clock.RealClock{}, Archive: archive})
	if err != nil {
		return "", err
	}

	listener := api.Listener("127.0.0.1:0", nil)
	go listener.Start(ctx) //nolint:errcheck // Addr or the requests fail too
	bound, err := listener.Addr(ctx)
	if err != nil {
		return "", err
	}
	return bound.String(), nil
}
