package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	dto "github.com/prometheus/client_model/go"
)

// memoryLimit is what the manifests set, 92 % of the container's limit.
const memoryLimit = "118MiB"

// operator is the process under test.
type operator struct {
	cmd          *exec.Cmd
	ended        chan error
	api, metrics string
	pprof        string // with -profile
	began        time.Time
	cage         *cage
}

// operator starts it on the whole fleet.
func (w *world) operator(ctx context.Context) (*operator, error) {
	o := &operator{ended: make(chan error, 1), cage: w.cage}
	for _, a := range []*string{&o.api, &o.metrics, &o.pprof} {
		address, err := freePort(ctx)
		if err != nil {
			return nil, err
		}
		*a = address.String()
	}
	o.cmd = exec.CommandContext(ctx, w.file("operator"), "--providers-config", w.file("providers.yaml"), "--discovery-bind-address", o.api,
		"--metrics-bind-address", o.metrics, "--metrics-secure=false", "--health-probe-bind-address", "0", "--external-allow-cidrs", "127.0.0.0/8",
		"--gc-interval", w.gcInterval().String(), "--leader-elect", "--leader-election-namespace", fleetNamespace)
	o.cmd.Env = append(os.Environ(), "KUBECONFIG="+w.file("kubeconfig"), "DISCOVERY_TOKEN="+token, "GOMEMLIMIT="+memoryLimit)
	if w.profile != "" {
		o.cmd.Args = append(o.cmd.Args, "--pprof-bind-address", o.pprof)
	}
	// Through a pipe, as in a container: the pages of a file would be charged to the operator.
	o.cmd.Stdout, o.cmd.Stderr = io.Discard, io.Discard
	if w.verbose {
		o.cmd.Stdout, o.cmd.Stderr = os.Stderr, os.Stderr
	}
	o.began = time.Now()
	if err := o.cmd.Start(); err != nil {
		return nil, err
	}
	go func() { o.ended <- o.cmd.Wait() }()
	return o, w.cage.take(o.cmd.Process.Pid)
}

func (o *operator) kill() {
	_ = o.cmd.Process.Kill()
}

// stop ends it in order.
func (o *operator) stop() error {
	if err := o.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		return err
	}
	select {
	case err := <-o.ended:
		return err
	case <-time.After(time.Minute):
		return errors.New("the operator does not end")
	}
}

// heap writes a profile of its heap.
func (o *operator) heap(ctx context.Context, file, suffix string) error {
	if file == "" {
		return nil
	}
	profile, err := get(ctx, "http://"+o.pprof+"/debug/pprof/heap?gc=1")
	if err != nil {
		return err
	}
	return os.WriteFile(file+suffix, profile, 0o600)
}

// scrape reads its metrics.
func (o *operator) scrape(ctx context.Context) (map[string]*dto.MetricFamily, error) {
	text, err := get(ctx, "http://"+o.metrics+"/metrics")
	if err != nil {
		return nil, err
	}
	return parse(text)
}

func get(ctx context.Context, url string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Authorization", "Bearer "+token)
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = res.Body.Close() }()
	body, err := io.ReadAll(res.Body)
	if err == nil && res.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", url, res.Status)
	}
	return body, err
}

// value is that of a family's first series.
func value(f *dto.MetricFamily) float64 {
	if m := f.GetMetric(); len(m) > 0 {
		return m[0].GetGauge().GetValue() + m[0].GetCounter().GetValue()
	}
	return math.NaN()
}

// swept fails unless the orphan collector has ended a sweep, which the figures are said to include.
func (o *operator) swept(ctx context.Context) error {
	families, err := o.scrape(ctx)
	if err != nil {
		return err
	}
	if at := value(families["proxy_operator_gc_last_sweep_timestamp_seconds"]); math.IsNaN(at) || at < float64(o.began.Unix()) {
		return errors.New("the orphan collector has not swept")
	}
	return nil
}

// peak notes the most memory that operators have had so far. Without a cage it is all that was resident, which is more.
func (o *operator) peak(f figures) error {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", o.cmd.Process.Pid))
	if err != nil {
		return err
	}
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	var kib float64
	if _, err := fmt.Sscan(rest, &kib); err != nil {
		return fmt.Errorf("reading the operator's VmHWM: %w", err)
	}
	f["fleet_rss_mib"] = max(f["fleet_rss_mib"], kib/1024)
	peak := kib / 1024
	if o.cage != nil {
		peak, err = o.cage.peakMiB()
	}
	f["fleet_peak_mib"] = max(f["fleet_peak_mib"], peak)
	return err
}

// account notes what the process has used so far.
func (o *operator) account(ctx context.Context, f figures) error {
	families, err := o.scrape(ctx)
	if err != nil {
		return err
	}
	if err := o.peak(f); err != nil {
		return err
	}
	f["fleet_heap_mib"] = value(families["go_gc_heap_live_bytes"]) / (1 << 20)
	f["fleet_cpu_seconds"] = value(families["process_cpu_seconds_total"])
	// Go's own account, whose parts are comparable to each other and not to the kernel's.
	class := func(name string) float64 { return value(families["go_cpu_classes_"+name+"_cpu_seconds_total"]) }
	busy := class("total") - class("idle")
	f["fleet_gc_cpu_percent"] = 100 * class("gc_total") / busy
	note("peak %.0f MiB, live heap %.0f MiB, allocated %.0f MiB, CPU %.1f s; %.0f collections took %.1f of %.1f s by Go's account, %.1f s of them on idle cores",
		f["fleet_peak_mib"], f["fleet_heap_mib"], value(families["go_gc_heap_allocs_bytes_total"])/(1<<20), f["fleet_cpu_seconds"],
		value(families["go_gc_cycles_total_gc_cycles_total"]), class("gc_total"), busy, class("gc_mark_idle"))
	return nil
}
