package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"

	dto "github.com/prometheus/client_model/go"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

// operator is the process under test.
type operator struct {
	*harness.Program
	metrics string
	pprof   string // set only with -profile
}

// startOperator starts an operator. Every operator of a world has the same API address, so that the
// gateways find it.
func (w *world) startOperator(ctx context.Context) (o *operator, err error) {
	o = &operator{pprof: "0"}
	if o.metrics, err = w.Address(); err == nil && w.profile != "" {
		o.pprof, err = w.Address()
	}
	if err != nil {
		return nil, err
	}

	env := []string{"KUBECONFIG=" + w.File("kubeconfig"), "DISCOVERY_TOKEN=" + harness.Token, "GATEWAY_TOKEN=" + gatewayToken, "SSL_CERT_FILE=" + w.File("ca.pem")}
	if w.profile != "" {
		// With the default rate, the estimate for a part of a few MiB is off by a third.
		env = append(env, "GODEBUG=memprofilerate=32768")
	}
	o.Program, err = w.Launch(ctx, w.programs.File("operator"), env, "--providers-config", w.File("providers.yaml"), "--discovery-bind-address", w.api,
		"--metrics-bind-address", o.metrics, "--metrics-secure=false", "--health-probe-bind-address", "0", "--pprof-bind-address", o.pprof,
		"--external-allow-cidrs", "127.0.0.0/8", "--gc-interval", w.gcInterval().String(), "--lease-store", "valkey://"+w.valkey,
		"--leader-elect", "--leader-election-namespace", "default")
	return o, err
}

// saveProfiles writes profiles of the operator's heap and of ten seconds of its CPU time, if
// -profile asks for them.
func (w *world) saveProfiles(ctx context.Context, o *operator, phase string) error {
	if w.profile == "" {
		return nil
	}

	for name, path := range map[string]string{"heap": "heap?gc=1", "cpu": "profile?seconds=10"} {
		profile, err := harness.Get(ctx, "http://"+o.pprof+"/debug/pprof/"+path)
		if err != nil {
			return err
		}
		if err := os.WriteFile(fmt.Sprintf("%s.%d.%s.%s", w.profile, w.n, phase, name), profile, 0o600); err != nil {
			return err
		}
	}
	return nil
}

// value returns the value of a family's first series.
func value(f *dto.MetricFamily) float64 {
	if m := f.GetMetric(); len(m) > 0 {
		return m[0].GetGauge().GetValue() + m[0].GetCounter().GetValue()
	}
	return math.NaN()
}

func liveHeapMiB(families map[string]*dto.MetricFamily) float64 {
	return value(families["go_gc_heap_live_bytes"]) / (1 << 20)
}

// checkOperator records the operator's heap and garbage collection. It fails unless the operator
// has the load that the figures claim to include: a completed sweep, the leases, the cooldowns and
// a working store.
func (w *world) checkOperator(ctx context.Context, o *operator, f harness.Figures) error {
	families, err := harness.Scrape(ctx, o.metrics)
	if err != nil {
		return err
	}

	f.Add("fleet_heap_mib", liveHeapMiB(families))
	// Go's CPU classes can be compared with each other, but not with the kernel's CPU time.
	class := func(name string) float64 { return value(families["go_cpu_classes_"+name+"_cpu_seconds_total"]) }
	f.Add("fleet_gc_cpu_percent", 100*class("gc_total")/(class("total")-class("idle")))

	for name, least := range map[string]int{
		"gc_last_sweep_timestamp_seconds": int(o.Began.Unix()), "leases_active": leasesPerProxy * w.n, "lease_cooldowns": w.n, "lease_store_up": 1,
	} {
		if got := value(families["proxy_operator_"+name]); math.IsNaN(got) || got < float64(least) {
			err = errors.Join(err, fmt.Errorf("the operator's %s is %g, want at least %d", name, got, least))
		}
	}
	return err
}
