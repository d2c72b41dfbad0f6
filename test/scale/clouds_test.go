package scale

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	"github.com/egress-proxies/egress-proxies-operator/test/fakecloud"
)

// allowance is how many requests a cloud accepts within a span, of one kind or of all.
type allowance struct {
	op    fakecloud.Op
	span  time.Duration
	limit int
}

// EC2 has a bucket for each action, so its limits are the bucket's size plus the refill within the
// span. Counting all actions against the bucket of one read is stricter than EC2 is.
var allowances = map[fakecloud.Kind][]allowance{
	fakecloud.Hetzner:      {{"", time.Hour, 3600}},
	fakecloud.DigitalOcean: {{"", time.Hour, 5000}, {"", time.Minute, 250}},
	fakecloud.AWS: {
		{"", time.Second, 100 + 20}, {"", time.Minute, 100 + 60*20},
		{fakecloud.OpCreate, time.Second, 5 + 2}, {fakecloud.OpCreate, 10 * time.Second, 5 + 10*2},
	},
}

// peak returns the most requests that count against the allowance a within any span that begins at
// or after from.
func peak(requests []fakecloud.Request, a allowance, from time.Time) int {
	var calls []call
	for _, r := range requests {
		if !r.At.Before(from) && (a.op == "" || a.op == r.Op) {
			calls = append(calls, call{began: r.At})
		}
	}
	return busiest(calls, a.span)
}

// 100 instances are created, run for an hour, are joined by 20 more at once, and are all deleted.
func TestClouds_StayUnderHalfOfTheRequestBudget(t *testing.T) {
	tier.Full(t, "it simulates hours of a fleet on each cloud")
	for _, kind := range fakecloud.Kinds() {
		t.Run(string(kind), func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "credentials")
			if err := os.WriteFile(file, kind.Credentials(fakecloud.Secret), 0o600); err != nil {
				t.Fatal(err)
			}

			cloud := fakecloud.New(kind, fakecloud.Options{Show: 2 * time.Second, Boot: 40 * time.Second, Delete: 10 * time.Second})
			var p provider.Provider
			simulate(t, setting{
				provider: func(w *world) provider.Provider {
					var err error
					p, err = kind.Build(kind.Config(fakecloud.Unroutable, file, "firewall: {manage: true, sourceRanges: [192.0.2.0/24]}"),
						provider.Options{Name: entry, Owner: owner, Window: provider.Window{Clock: clock.RealClock{}, CallTimeout: callTimeout, Skew: skew}},
						cloudvm.Settings{Transport: cloud})
					w.must(err)
					return p
				},
				serves: func(host string) bool {
					return slices.ContainsFunc(cloud.Machines(), func(m fakecloud.Machine) bool { return m.IP == host && m.Phase == fakecloud.Running })
				},
			}, func(t *testing.T, w *world) {
				w.running.Go(func() { // The operator's health monitor is not part of the simulation.
					for w.up.Err() == nil {
						p.(provider.Checker).Check(w.up)
						select {
						case <-w.up.Done():
						case <-time.After(time.Minute):
						}
					}
				})

				phase := func(name string, do func()) {
					began := time.Now()
					do()
					for _, a := range allowances[kind] {
						most := peak(cloud.Requests(), a, began)
						if t.Logf("%s (%s): at most %d of %d %s requests in %s", name, time.Since(began), most, a.limit, a.op, a.span); 2*most >= a.limit {
							t.Error("that is not under half")
						}
					}
				}

				grow := func(from, to int) {
					at := kind.Placement(0)
					for i := from; i < to; i++ {
						w.add(i, func(p *v1alpha1.Proxy) {
							p.Spec.Placement = &v1alpha1.Placement{Region: at.Region, Zone: at.Zone, MachineType: at.MachineType}
						})
					}
					w.until(30*time.Minute, "the fleet is up", func() bool { return w.count(ready) == to })
				}

				phase("creating 100", func() { grow(0, 100) })
				phase("steady state", func() { w.pass(time.Hour) })
				phase("creating 20 more", func() { grow(100, 120) })
				if n := peak(cloud.Requests(), allowance{op: fakecloud.OpCreate, span: 24 * time.Hour}, time.Time{}); n != 120 {
					t.Errorf("%d creations were sent for 120 Proxies", n)
				}
				if retried := w.count(func(p *v1alpha1.Proxy) bool { return p.Status.Instance.Attempt > 1 }); retried > 0 {
					t.Errorf("the rate limiter cost %d Proxies an attempt", retried)
				}

				phase("deleting 120", func() {
					for i := range 120 {
						w.delete(nth(i))
					}
					w.until(time.Hour, "the fleet is gone", func() bool { return len(w.all()) == 0 })
				})
				if left := cloud.Machines(); len(left) > 0 {
					t.Errorf("%d machines are left", len(left))
				}
			})
		})
	}
}
