package inventory_test

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
)

func TestProxy_HasSpareConnectionsOnlyIfTheyCostNothing(t *testing.T) {
	for name, c := range map[string]struct {
		proxy         gatewayapi.Proxy
		removed, want bool
	}{
		"a free proxy":                 {proxy: gatewayapi.Proxy{Available: true}, want: true},
		"not with a price per GB":      {proxy: gatewayapi.Proxy{Available: true, PerGB: 1}},
		"nor one per request":          {proxy: gatewayapi.Proxy{Available: true, PerRequest: 1}},
		"nor with a cap":               {proxy: gatewayapi.Proxy{Available: true, Capped: true}},
		"nor while it drains":          {proxy: gatewayapi.Proxy{Serving: true}},
		"nor once it has been removed": {proxy: gatewayapi.Proxy{Available: true}, removed: true},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			c.proxy.Name = "new"
			r.put(c.proxy)
			p := r.View.Proxy("new")
			if c.removed {
				r.update(gatewayapi.Update{Removed: []string{"new"}})
			}
			if got := p.OpenStock() != nil; got != c.want {
				t.Errorf("the proxy has spare connections: %t, want %t", got, c.want)
			}
		})
	}
}

func TestProxy_IsFixedAndUsesIPv4UnlessTheOperatorSaysOtherwise(t *testing.T) {
	r := newRig(t)
	r.put(gatewayapi.Proxy{Name: "six", Exits: []string{"2001:db8::1"}})
	if plain := r.View.Proxy("plain"); plain.Spec.IPv6 || plain.Rotation() != nil || !r.View.Proxy("six").Spec.IPv6 {
		t.Errorf("got %+v and %+v, want a fixed IPv4 exit and an IPv6 exit", plain.Spec, r.View.Proxy("six").Spec)
	}
}

// A pool's new exit is a trial of whether a site blocks the whole pool. An old exit that recovers
// from a failed probe must not pass for one.
func TestProxy_JoinsWhenItIsFirstAvailable(t *testing.T) {
	r := newRig(t)
	var firstAvailable time.Time
	for step, available := range []bool{false, true, false, true} {
		r.clock.Step(time.Minute)
		r.put(gatewayapi.Proxy{Name: "new", ID: "new", Available: available})
		if step == 1 {
			firstAvailable = r.now()
		}
	}

	if got := r.View.Describe(inventory.Exit{Proxy: r.View.Proxy("new")}).Joined; !got.Equal(firstAvailable) {
		t.Errorf("the proxy has joined at %v, want %v", got, firstAvailable)
	}
}

func TestApply_SaysWhetherAnyProxyOfAnUpdateIsWithdrawnOrInUse(t *testing.T) {
	serving := func(name string) gatewayapi.Proxy { return gatewayapi.Proxy{Name: name, ID: name, Serving: true} }
	for name, c := range map[string]struct {
		proxies []gatewayapi.Proxy
		want    inventory.Changes
	}{
		"an idle proxy changes": {[]gatewayapi.Proxy{serving("vendor")}, inventory.Changes{}},
		"a busy one changes before it": {
			[]gatewayapi.Proxy{serving("plain"), serving("vendor")},
			inventory.Changes{InUse: true},
		},
		"another one stops serving before it": {
			[]gatewayapi.Proxy{{Name: "capped", ID: "capped"}, serving("vendor")},
			inventory.Changes{Withdrawn: true},
		},
	} {
		r := newRig(t)
		r.View.Proxy("plain").AddLoad(1)
		if got := r.put(c.proxies...); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

// keepingUser is a try that leaves its connection to the next request.
type keepingUser struct{}

func (keepingUser) Attach(transport.Stream) bool  { return true }
func (keepingUser) WasCut() bool                  { return false }
func (keepingUser) Received()                     {}
func (keepingUser) Account() func(up, down int64) { return func(_, _ int64) {} }

func (keepingUser) Detach(keep func()) bool {
	keep()
	return true
}

// discard is a message.Sink that keeps nothing.
type discard struct{}

func (discard) Begin(int64)         {}
func (discard) Append([]byte)       {}
func (discard) End([]message.Field) {}
func (discard) Flush() error        { return nil }

// A pool replaces a banned proxy under the same name. The old instance would wait for the gateway's
// idle connections when it stops.
func TestApply_ClosesTheIdleConnectionsToAProxyThatIsReplaced(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusNoContent)
	}))
	defer server.Close()

	address := netip.MustParseAddrPort(server.Listener.Addr().String())
	upstream := proxyspec.Proxy{Scheme: "http", Host: address.Addr().String(), Port: address.Port()}
	r := newRig(t)
	defer r.transport.Close()

	reusesConnection := func() bool {
		t.Helper()
		req := &message.Request{
			Method: http.MethodGet, Target: "http://shop.test/",
			Authority: "shop.test", Path: "/", Client: message.NoClient{},
			Host: "shop.test", Address: "shop.test:80",
		}

		attempt := &transport.Attempt{
			ProxyID: "old", Proxy: &upstream, User: keepingUser{},
			ConnectTimeout: time.Minute, Reuse: true,
		}
		resp, fault := r.transport.RoundTrip(t.Context(), req, attempt)
		if fault != nil {
			t.Fatalf("the request has failed: %+v", fault)
		}
		defer resp.Body.Close()
		if err := resp.Body.Stream(discard{}); err != nil || resp.Status != http.StatusNoContent {
			t.Fatalf("got the status %d and the error %v", resp.Status, err)
		}
		return attempt.Reused
	}

	r.put(gatewayapi.Proxy{Name: "member", ID: "old", Serving: true, Available: true})
	reusesConnection()
	r.put(gatewayapi.Proxy{Name: "member", ID: "old", Serving: true})
	if !reusesConnection() {
		t.Error("a proxy that is only cordoned has lost its idle connection")
	}

	r.put(gatewayapi.Proxy{Name: "member", ID: "new", Serving: true, Available: true})
	if reusesConnection() {
		t.Error("the replaced proxy still has its idle connection")
	}
}
