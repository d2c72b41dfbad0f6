package gcp_test

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/test/gcpemulator"
)

func TestStockOut_NamesTheZonesThatHaveRoom(t *testing.T) {
	for ending, zones := range map[string][]string{
		"'(resource type:compute)'.":                          nil,
		"; listed as available: us-central1-b, us-central1-f": {"us-central1-f", "\x1b[2J", "us-central1-b"},
	} {
		w := newT(t, gcpemulator.Options{Delays: gcpemulator.Delays{Insert: 5 * time.Second}})
		w.emulator.InjectOnce(gcpemulator.On("instances.insert"), gcpemulator.Fault{
			Late: gcpemulator.Stockout("us-central1-a", zones...),
		})
		ref, _ := w.create(w.provider())
		w.advance(10 * time.Second)
		if inst := w.get(w.provider(), ref); provider.Class(inst.Err) != provider.ErrQuotaExceeded ||
			!strings.HasSuffix(inst.Message, ending) {
			t.Errorf("got %v, want a stock-out that ends in %q", inst.Err, ending)
		}
	}
}

func TestFirewall_ThatAdmitsNobodyLoadsWithAWarning(t *testing.T) {
	for _, tc := range []struct{ addressType, ranges, client, want string }{
		{"external", "198.19.0.7/32", "198.19.0.7", ""},
		{
			"external", "203.0.113.7/32", "198.19.0.7",
			"warning: firewall.sourceRanges: 203.0.113.7/32 is reserved for documentation",
		},
		{"external", "192.168.1.0/24", "198.19.0.7", "warning: firewall.sourceRanges: all networks are private"},
		{"internal", "10.0.0.0/8", "10.1.2.3", ""},
		{
			"internal", "203.0.113.7/32", "10.1.2.3",
			"warning: firewall.sourceRanges: 203.0.113.7/32 is reserved for documentation",
		},
	} {
		w := newT(t, gcpemulator.Options{})
		w.firewall = "addressType: " + tc.addressType +
			"\nfirewall: {manage: true, sourceRanges: [" + tc.ranges + "]}\n"
		p := w.provider()
		if s := p.Check(t.Context())[0]; !s.Ready || !strings.HasPrefix(s.Message, tc.want) ||
			(s.Message == "") != (tc.want == "") {
			t.Errorf("%+v: the status is %+v", tc, s)
		}

		ref, req := w.create(p)
		if admitted := w.emulator.Admits(ref.ID, netip.MustParseAddr(tc.client),
			int(req.Port)); admitted != (tc.want == "") {
			t.Errorf("%+v: the client is admitted: %t", tc, admitted)
		}
	}
}
