package engine_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/go-logr/logr"
	"github.com/google/go-cmp/cmp"
	"k8s.io/utils/clock"
	"sigs.k8s.io/yaml"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/health"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server/tokenfile"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const teamToken = "a-token-of-the-team-that-is-long-enough"

func parse[T any](t *testing.T, documents ...string) (all []*T) {
	t.Helper()
	for _, document := range documents {
		object := new(T)
		if err := yaml.UnmarshalStrict([]byte(document), object); err != nil {
			t.Fatal(err)
		}
		all = append(all, object)
	}
	return all
}

// start returns an engine with a proxy in each of two namespaces, and its API. The team sees only
// the first.
func start(t *testing.T) (*engine.Loader, http.Handler) {
	t.Helper()
	e, err := engine.New(engine.Options{
		Fleet: fleet.NewStore(), Clock: clock.RealClock{},
		Health: health.Options{Prober: health.NewProber(health.ProberOptions{})},
	})
	if err != nil {
		t.Fatal(err)
	}

	loader := engine.NewLoader(e, nil)
	const unprobed = "spec: {mode: External, attributes: {kind: own}, endpoint: {host: proxy.test, port: 1}, auth: {secretRef: {name: missing}}}}"
	loader.SetProxies("test", parse[v1alpha1.Proxy](t, "{metadata: {namespace: a, name: p}, "+unprobed,
		"{metadata: {namespace: b, name: p}, "+unprobed), nil)
	go e.Health.Start(t.Context())
	eventually.True(t, "the engine is ready", e.Ready)

	path := filepath.Join(t.TempDir(), "tokens.yaml")
	if err := os.WriteFile(path,
		[]byte("tokens: [{name: team, token: "+teamToken+", namespaces: [a]}]"), 0o600); err != nil {
		t.Fatal(err)
	}

	tokens, err := tokenfile.Load(path, "admin", clock.RealClock{}, logr.Discard())
	if err != nil {
		t.Fatal(err)
	}

	api, err := e.API(server.Options{Token: "admin", Tokens: tokens})
	if err != nil {
		t.Fatal(err)
	}
	return loader, api
}

// list follows the pages of a route, one object at a time.
func list(t *testing.T, api http.Handler, token, route string) (all []client.Object) {
	t.Helper()
	for query := "?limit=1"; ; {
		req, w := httptest.NewRequestWithContext(t.Context(), http.MethodGet,
			"/v1/"+route+query, nil), httptest.NewRecorder()
		req.Header.Set("Authorization", "Bearer "+token)
		api.ServeHTTP(w, req)
		var page struct {
			Sites, Budgets []client.Object
			Continue       string
		}
		if err := json.Unmarshal(w.Body.Bytes(), &page); err != nil || w.Code != http.StatusOK {
			t.Fatalf("%s: %d %s", route, w.Code, w.Body)
		}
		if all = append(append(all, page.Sites...), page.Budgets...); page.Continue == "" {
			return all
		}
		query = "?limit=1&continue=" + page.Continue
	}
}

func names(objects []client.Object) string {
	var all []string
	for _, o := range objects {
		all = append(all, o.Namespace+"/"+o.Name)
	}
	return strings.Join(all, " ")
}

func TestSites_AreListedWithEveryFieldToThoseWhoUseTheirNamespace(t *testing.T) {
	loader, api := start(t)
	sites := parse[v1alpha1.Site](t, `{metadata: {namespace: a, name: all}, spec: {hosts: [shop.example], cooldown: 1h, maxTries: 3, controlPath: /c, maxTier: 0,
  expect: [{text: price, pathPrefix: /p}],
  repeatablePosts: [/q], mirror: true, streaming: true, learning: Disabled, insecureSkipVerify: true, refuse: [image], robots: {userAgent: bot}, rateLimit: {total: 5/s, perExit: 30/m},
  rules: [{result: banned, match: {status: [418], pathPrefix: /p, bodyContains: x, header: {name: Server, contains: z}}}]}}`,
		"{metadata: {namespace: a, name: late}, spec: {hosts: [shop.example], passthrough: true}}",
		"{metadata: {namespace: b, name: other}, spec: {hosts: [b.example]}}")
	sites = slices.Insert(sites, 2, parse[v1alpha1.Site](t,
		"{metadata: {namespace: a, name: shops}, spec: {hostsWithHeader: {name: Server, contains: z}}}")...)
	loader.SetSites(sites)
	if got := names(list(t, api, "admin", "sites")); got != "a/all a/late a/shops b/other" {
		t.Errorf("the administrator sees %s", got)
	}

	seen := list(t, api, teamToken, "sites")
	if names(seen) != "a/all a/late a/shops" || !strings.Contains(string(seen[1].Status), `"reason":"Shadowed"`) {
		t.Fatalf("the team sees %s", seen)
	}

	for i, o := range seen {
		var got v1alpha1.SiteSpec
		if err := json.Unmarshal(o.Spec, &got); err != nil || !cmp.Equal(got, sites[i].Spec) {
			t.Errorf("%s has the spec %s, and the error %v", o.Name, o.Spec, err)
		}
	}
}

func TestBudgets_AreListedToThoseWhomTheyLimit(t *testing.T) {
	loader, api := start(t)
	loader.SetBudgets(parse[v1alpha1.Budget](t,
		"{metadata: {namespace: a, name: everybody}, spec: {period: Day, maxCost: '2.5'}}",
		"{metadata: {namespace: a, name: ours}, spec: {period: Month, maxBytes: 5G, principals: [rival, team], selector: {kind: own}}}",
		"{metadata: {namespace: a, name: theirs}, spec: {period: Day, maxBytes: 1G, principals: [rival]}}",
		"{metadata: {namespace: a, name: unmatched}, spec: {period: Day, maxBytes: 1G, selector: {kind: other}}}",
		"{metadata: {namespace: b, name: elsewhere}, spec: {period: Day, maxBytes: 1G}}"))

	all := list(t, api, "admin", "budgets")
	if names(all) != "a/everybody a/ours a/theirs a/unmatched b/elsewhere" ||
		!strings.Contains(string(all[0].Status), "the proxy p has no price") {
		t.Errorf("the administrator sees %s", all)
	}

	seen := list(t, api, teamToken, "budgets")
	if names(seen) != "a/everybody a/ours" || strings.Contains(string(seen[0].Status), "the proxy p") ||
		!strings.Contains(string(seen[0].Status), "less than 80% of 2.5") ||
		string(seen[1].Spec) != `{"selector":{"kind":"own"},"principals":["team"],"period":"Month","maxBytes":"5G"}` {
		t.Errorf("the team sees %s", seen)
	}
}

// The stores of epx serve hold these UIDs, so another derivation would lose their sessions and spending.
func TestLoader_DerivesTheUIDsThatAreStored(t *testing.T) {
	loader, _ := start(t)
	budgets := parse[v1alpha1.Budget](t,
		"{metadata: {namespace: default, name: vendor}, spec: {period: Day, maxCost: '1'}}")
	loader.SetBudgets(budgets)
	if got := budgets[0].UID; got != "e26ed23da511ccb1a9b68453aa2ac388" {
		t.Errorf("the UID is %s", got)
	}
}
