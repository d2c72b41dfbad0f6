package server

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/preflight"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
)

// backend is a provider whose health check is a function.
type backend struct {
	provider.Provider
	check func(context.Context)
}

func (b backend) Check(ctx context.Context) []provider.TargetStatus {
	b.check(ctx)
	return []provider.TargetStatus{{Target: "a", Ready: true}, {Target: "b", Message: "refused\x1b[2J token=abc"}}
}

func (b backend) use(o *Options) {
	o.Providers = &preflight.Runner{Lookup: func(name string) (registry.Handle, bool) {
		return registry.Handle{Type: "kvm", Provider: b}, name == "hosts"
	}}
}

const checkHosts = "/v1/providers/hosts/check"

func (col *collector) providerChecks() {
	hosts := backend{check: func(context.Context) {}}
	col.get(newFixture(col.t, hosts.use), call("GET "+checkHosts, ""))
	col.get(newFixture(col.t, hosts.use, open), call("GET "+checkHosts, ""))
}

func TestOnlyTheAdministratorChecksAProvider(t *testing.T) {
	hosts := backend{check: func(context.Context) { t.Error("the backend was asked") }}
	observer := func(o *Options) { o.Tokens = tokens{testToken: {Name: "watcher", Observer: true}} }
	another := func(o *Options) { o.Token = "another-token" }
	newFixture(t, hosts.use, open).want(t, http.StatusForbidden, http.MethodGet, checkHosts, "")
	newFixture(t, hosts.use, open, observer).want(t, http.StatusForbidden, http.MethodGet, checkHosts, "")
	newFixture(t, hosts.use, another, observer).want(t, http.StatusForbidden, http.MethodGet, checkHosts, "")

	f := newFixture(t, hosts.use)
	f.want(t, http.StatusNotFound, http.MethodGet, "/v1/providers/other/check", "")
	for _, query := range []string{
		"port=0", "port=65536", "port=x", "region=", "image=" + strings.Repeat("a", 1025), "size=1",
	} {
		name, _, _ := strings.Cut(query, "=")
		if a := f.want(t, http.StatusBadRequest, http.MethodGet, checkHosts+"?"+query, ""); name != "size" &&
			!strings.Contains(a.text, name) {
			t.Errorf("%.20s: %s", query, a.text)
		}
	}
}

func TestOneProviderCheckRunsAtATime(t *testing.T) {
	var f *fixture
	ready := make(chan struct{})
	f = newFixture(t, backend{check: func(ctx context.Context) {
		<-ready
		if _, bounded := ctx.Deadline(); !bounded {
			t.Error("the check has no deadline")
		}
		f.want(t, http.StatusServiceUnavailable, http.MethodGet, checkHosts, "")
	}}.use)

	close(ready)
	const want = `"findings":[{"check":"health","result":"failed","message":"b: refused [2J token=…"},{"check":"health","result":"ok","message":"a is reachable"}]`
	for range 2 {
		if a := f.want(t, http.StatusOK, http.MethodGet, checkHosts, ""); !strings.Contains(a.text, want) {
			t.Errorf("got %s", a.text)
		}
	}
}
