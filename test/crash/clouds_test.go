package crash

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	"github.com/egress-proxies/egress-proxies-operator/test/fakecloud"
)

// TestMatrixOnClouds is TestMatrix with the providers aws, hetzner and digitalocean, whose SDKs
// talk to the fake cloud.
func TestMatrixOnClouds(t *testing.T) {
	tier.Full(t, "it takes many seconds of CPU")
	for _, kind := range fakecloud.Kinds() {
		t.Run(string(kind), func(t *testing.T) {
			points, whole := matrix(t, onCloud(t, kind))
			for _, op := range []fakecloud.Op{fakecloud.OpCreate, fakecloud.OpDelete, fakecloud.OpFirewall} {
				if whole && points[string(op)] == 0 {
					t.Errorf("no death around %q", op)
				}
			}
		})
	}
}

// Each cloud prevents a second machine in its own way: by a unique name, by an idempotency token,
// or because the operator does not repeat the request.
func TestClouds_CrashDuringAnInvisibleCreationMakesOneMachine(t *testing.T) {
	tier.Standard(t)
	for _, kind := range fakecloud.Kinds() {
		t.Run(string(kind), func(t *testing.T) {
			on := onCloud(t, kind)
			around(t, flowNamed("create"), on, on.visible[1], crashSeed(t))
		})
	}
}

// cloudBackend is a fake cloud. Each request that changes it is an effect.
type cloudBackend struct {
	*fakecloud.Cloud
	w    *world
	file string
}

func onCloud(t *testing.T, kind fakecloud.Kind) backendKind {
	file := filepath.Join(t.TempDir(), "credentials")
	if err := os.WriteFile(file, kind.Credentials(fakecloud.Secret), 0o600); err != nil {
		t.Fatal(err)
	}

	return backendKind{string(kind), []visibility{
		{name: "at once"},
		{name: "at the end of the window", delay: kind.Visibility(), late: callTimeout - time.Second},
		{name: "failing late", fail: true, leaveParts: true},
		{name: "deletions failing late", delay: 20 * time.Second, failDelete: true},
		{name: "with a firewall", rule: true},
	}, func(w *world) backend {
		return &cloudBackend{fakecloud.New(kind, fakecloud.Options{Clock: w.clock, Show: w.vis.delay, Boot: bootDelay, Delete: min(w.vis.delay, 20*time.Second)}), w, file}
	}}
}

func (c *cloudBackend) provider(w *world) provider.Provider {
	firewall := "firewall: {existingSourceRanges: [192.0.2.0/24]}"
	if w.vis.rule {
		firewall = "firewall: {manage: true, sourceRanges: [192.0.2.0/24], ports: [3128, 8080]}"
	}

	p, err := c.Kind.Build(c.Kind.Config(fakecloud.Unroutable, c.file, firewall),
		provider.Options{Name: entry, Owner: owner, Window: w.window()}, cloudvm.Settings{Transport: c, Unthrottled: true})
	w.must(err)
	return p
}

// RoundTrip runs in the reconciler's goroutine, so the panic that kills the operator unwinds
// through the SDK and the provider.
func (c *cloudBackend) RoundTrip(r *http.Request) (resp *http.Response, err error) {
	op := c.OpOf(r)
	if op == fakecloud.OpFind || op == fakecloud.OpList || op == fakecloud.OpOther {
		return c.Cloud.RoundTrip(r)
	}

	if err := c.w.effect(string(op), func() error {
		resp, err = c.Cloud.RoundTrip(r)
		return err
	}); err != nil {
		return nil, err
	}
	return resp, nil
}

func (c *cloudBackend) OnCall(hook func(op string, ref provider.Ref) providertest.Fault) {
	c.OnRequest(func(op fakecloud.Op) fakecloud.Fault {
		if op == fakecloud.OpFirewall && c.w.dyingUnanswered() {
			return fakecloud.Fault{ArriveAfter: 10 * time.Second}
		}

		f := hook(string(op), provider.Ref{})
		fault := fakecloud.Fault{ArriveAfter: f.ArriveAfter, Leave: f.LeaveParts}
		if f.FailLate != nil {
			fault.FailLate = fakecloud.Broken
		}
		return fault
	})
}

// labelsOf reads the labels without the provider's help. The flows use short names, which need no
// splitting.
func labelsOf(m fakecloud.Machine) map[string]string {
	for tag := range m.Labels {
		if parts := strings.Split(tag, ":"); parts[0] == "proxy-operator-proxy" {
			attempt, _ := strconv.ParseInt(parts[3], 10, 64)
			labels := provider.Marks{UID: parts[2], Attempt: attempt, Spec: parts[6], Installation: owner.Installation, Cluster: owner.Cluster}.ToMap()
			labels[cloudvm.LabelPort] = parts[5]
			return labels
		}
	}
	return m.Labels
}

func (c *cloudBackend) Instances() (all []providertest.Leftover) {
	for _, m := range c.Machines() {
		marks, _ := provider.MarksFromMap(labelsOf(m))
		all = append(all, providertest.Leftover{
			ID: c.Kind.ID(m.Zone, m.Name), Identity: strconv.Itoa(m.ID), Marks: marks,
			Pending: m.Phase == fakecloud.Invisible, Deleting: m.Phase == fakecloud.Deleting,
		})
	}
	return all
}

func (c *cloudBackend) Serving(ip string, port int32) string {
	for _, m := range c.Machines() {
		if m.Phase == fakecloud.Running && m.IP == ip && labelsOf(m)[cloudvm.LabelPort] == fmt.Sprint(port) {
			return strconv.Itoa(m.ID)
		}
	}
	return ""
}

// others returns DigitalOcean's per-attempt tags. The firewall and the shared tags stay by design.
func (c *cloudBackend) others() (left []string) {
	for _, tag := range c.Tags() {
		if strings.HasPrefix(tag, "proxy-operator-proxy:") {
			left = append(left, tag)
		}
	}
	return left
}

func (c *cloudBackend) history() (lines []string) {
	for _, r := range c.Requests() {
		if r.Op != fakecloud.OpFind && r.Op != fakecloud.OpList {
			lines = append(lines, r.At.Format(time.TimeOnly)+" "+string(r.Op))
		}
	}
	return lines
}

func (c *cloudBackend) id(zone, name string) string { return c.Kind.ID(c.placement(zone).Zone, name) }

func (c *cloudBackend) placement(zone string) *v1alpha1.Placement {
	at := c.Kind.Placement(map[string]int{"zone-b": 1}[zone])
	return &v1alpha1.Placement{Region: at.Region, Zone: at.Zone, MachineType: at.MachineType}
}

func (c *cloudBackend) Stop(id, _ string) bool   { return c.Force(id, fakecloud.Stopped) }
func (c *cloudBackend) Terminate(id string) bool { return c.Vanish(id) }
func (c *cloudBackend) Confuse(id string) bool   { return c.Force(id, fakecloud.Strange) }
func (c *cloudBackend) Start(id string) bool     { return c.Force(id, fakecloud.Running) }
func (c *cloudBackend) LoseMain(id string) bool  { return c.Vanish(id) }

// The clouds have no zone that can be unreadable on its own.
func (*cloudBackend) unread(string, bool) {}

func (*cloudBackend) close() {}
