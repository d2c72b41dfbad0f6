package operator

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	api "github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func TestObservedCountry_ServesSelectorsButNoToken(t *testing.T) {
	t.Parallel()
	x := &crawl{world: newWorld(t), providers: noProviders}
	tokens := tempFile(t, "tokens.yaml", "tokens: [{name: german, token: "+tokenOfA+", selector: {country: de}}]")
	x.operator = x.startOperator("--token-file", tokens, loopbackAllowed)
	x.operator.eventually(t, "/v1/proxies", http.StatusOK)
	x.use(x.operator)
	g := x.startGateway()

	exits := 0
	add := func(name, country string, changes ...func(*v1alpha1.ProxySpec)) *v1alpha1.Proxy {
		exits++
		page := fmt.Sprintf("ip=192.0.2.%d\nloc=%s\n", exits, strings.ToUpper(country))
		spec := x.external(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, page) })
		observed := func(s *v1alpha1.ProxySpec) { s.HealthCheck.ObserveExit, s.MaxConcurrentLeases = true, nil }
		p := x.add(name, spec, append(changes, observed)...)
		until(t, x.c, p, "has its country", func() bool { return p.Status.ObservedCountry == country })
		return p
	}
	berlin := add("berlin", "de")
	add("bonn", "de")
	add("delft", "nl")
	add("states-us", "de", attribute("country", "us"))
	add("states-de", "fr", attribute("country", "de"))

	// expect checks which proxies the list, leases and the gateway give to a token.
	expect := func(token, query, selector string, parameters []string, want ...string) {
		t.Helper()
		who, listed, leased, tunnelled := x.operator.crawler(t, token), map[string]bool{}, map[string]bool{}, map[string]bool{}
		c, err := api.New(api.Options{BaseURL: x.operator.url(), Token: token})
		fatal(t, err)
		defer c.Close(t.Context())
		x.access, err = c.Access(t.Context())
		fatal(t, err)

		for _, p := range who.get("/v1/proxies" + query).Proxies {
			listed[p.Name] = true
		}

		rounds := 0
		eventually.True(t, "each proxy has had its turn", func() bool {
			leased[who.lease("", `{"prefer":"rotation","selector":`+selector+`}`).Proxy.Name] = true
			if tunnel, err := g.connect(strings.TrimPrefix(x.origin, "http://"), parameters...); err == nil {
				tunnelled[strings.TrimPrefix(tunnel.proxy, x.ns+"/")] = true
				tunnel.Close()
			}
			rounds++
			return rounds >= 10 && len(leased) >= len(want) && len(tunnelled) >= len(want)
		})

		for way, names := range map[string]map[string]bool{"the list": listed, "leases": leased, "the gateway": tunnelled} {
			if got := slices.Sorted(maps.Keys(names)); !slices.Equal(got, want) {
				t.Errorf("with the selector %s, %s gave %v, want %v", selector, way, got, want)
			}
		}
	}
	expect(testToken, "?attr.country=de", `{"country":"de"}`, []string{"country=de"}, "berlin", "bonn", "states-de")
	expect(tokenOfA, "?attr.country=de", `{"country":"de"}`, []string{"country=de"}, "states-de")
	expect(tokenOfA, "", `{}`, nil, "states-de")

	x.use(x.operator)
	const hint = "the known countries are de, nl, us"
	_, err := x.api.Acquire(t.Context(), api.Request{Selector: map[string]string{"country": "fr"}})
	if !errors.Is(err, api.ErrNoMatch) || !strings.Contains(err.Error(), hint) {
		t.Errorf("a lease for another country: %v", err)
	}

	french := &http.Client{Transport: &http.Transport{Proxy: http.ProxyURL(g.url("country=fr")), DisableKeepAlives: true}}
	eventually.True(t, "the gateway names the countries", func() bool {
		resp, err := french.Get(x.origin)
		fatal(t, err)
		defer resp.Body.Close()
		text, _ := io.ReadAll(resp.Body)
		return strings.Contains(string(text), hint)
	})

	fatal(t, x.c.Patch(t.Context(), berlin, mergePatch(`{"spec":{"healthCheck":{"observeExit":false}}}`)))
	until(t, x.c, berlin, "has no country", func() bool { return berlin.Status.ObservedCountry == "" })
	eventually.True(t, "only the other proxies match", func() bool {
		return len(x.operator.crawler(t, testToken).get("/v1/proxies?attr.country=de").Proxies) == 2
	})
}
