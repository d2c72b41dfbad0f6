package clouds

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/test/fakecloud"
)

// A deletion needs only the requests that verify the account, list the machines and delete a machine.
func TestDelete_FinishesWithEachOptionalCallRefused(t *testing.T) {
	for kind, calls := range map[fakecloud.Kind][]string{
		fakecloud.Hetzner:      {"GET /servers/", "GET /server_types", "GET /firewalls", "POST /firewalls"},
		fakecloud.DigitalOcean: {"GET /v2/tags", "POST /v2/tags", "DELETE /v2/tags", "GET /v2/sizes", "GET /v2/firewalls", "PUT /v2/firewalls"},
		fakecloud.AWS:          {"DescribeSubnets", "DescribeImages", "DescribeInstanceTypes", "DescribeSecurityGroups", "AuthorizeSecurityGroupIngress"},
	} {
		for _, call := range calls {
			for _, phase := range []string{fakecloud.Running, fakecloud.Stopped} {
				t.Run(call+" "+phase, func(t *testing.T) {
					eachCloud(t, fakecloud.Options{}, func(t *testing.T, w *world) { w.deleteWithout(t, call, phase) }, kind)
				})
			}
		}
	}
}

// deleteWithout makes the calls of a restarted operator that deletes a machine in the given phase,
// while the cloud forbids call.
func (w *world) deleteWithout(t *testing.T, call, phase string) {
	w.extra = managed
	ref := w.create(w.provider(), w.request())
	w.Force(ref.ID, phase)
	// Each list now tries to correct the firewall.
	w.Firewalls(func(f *fakecloud.Firewall) { f.Inbound = nil })
	w.Deny(call)

	p := w.provider()
	ref.Identity = w.get(p, ref).Identity
	must(t, p.Delete(t.Context(), ref))

	for range 2 { // The second list deletes the unused tags.
		w.clock.Step(time.Hour)
		if listed := w.list(p); len(listed)+len(w.Machines()) > 0 {
			t.Fatalf("%d machines are listed, and %d are left", len(listed), len(w.Machines()))
		}
	}

	_, err := p.Get(t.Context(), ref)
	wantClass(t, "Get", err, provider.ErrNotFound, "")
}
