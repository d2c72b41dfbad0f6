package operator

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

func (w *world) addSite(name, spec string) *v1alpha1.Site {
	w.Helper()
	s := &v1alpha1.Site{Namespace: w.ns, Name: name}
	fatal(w.T, yaml.UnmarshalStrict([]byte(spec), &s.Spec))
	fatal(w.T, w.c.Create(w.Context(), s))
	return s
}

// awaitSite waits until the Site's Ready condition and shadowed hosts print as want.
func (w *world) awaitSite(s *v1alpha1.Site, want string) {
	w.Helper()
	eventually.Succeeds(w.T, "the status of the Site", func() error {
		var now v1alpha1.Site
		fatal(w.T, w.c.Get(w.Context(), client.ObjectKeyFromObject(s), &now))
		c := meta.FindStatusCondition(now.Status.Conditions, v1alpha1.ConditionReady)
		if c == nil || now.Status.ObservedGeneration != now.Generation || fmt.Sprint(c.Status, " ", c.Reason, " ", now.Status.Shadowed) != want {
			return fmt.Errorf("got %+v, want %s", now.Status, want)
		}
		return nil
	})
}

// sitesForGateways returns the Sites in the snapshot that a gateway gets, as JSON.
func sitesForGateways(t *testing.T, p *operatorProcess) string {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, p.url()+gatewayapi.WatchPath+gatewayapi.Query("sites"), nil)
	fatal(t, err)
	req.Header.Set("Authorization", "Bearer "+strings.TrimPrefix(gatewayToken, "GATEWAY_TOKEN="))
	res, err := http.DefaultClient.Do(req)
	fatal(t, err)
	defer res.Body.Close()

	if res.StatusCode != http.StatusOK {
		t.Fatalf("the watch got %s", res.Status)
	}

	var snapshot struct{ Sites json.RawMessage }
	fatal(t, json.NewDecoder(res.Body).Decode(&snapshot))
	return string(snapshot.Sites)
}

func (w *world) awaitSitesForGateways(p *operatorProcess, want string) {
	w.Helper()
	eventually.Succeeds(w.T, "the Sites for gateways", func() error {
		if got := strings.ReplaceAll(sitesForGateways(w.T, p), w.ns, "ns"); got != `{"all":[`+want+`]}` {
			return fmt.Errorf("got %s", got)
		}
		return nil
	})
}

func TestSite_NobodyIsServedBeforeAllAreKnownAndEachSaysWhetherItIsShadowed(t *testing.T) {
	t.Parallel()
	w, answer := newWorld(t), make(chan struct{})
	env := interceptAPI(t, func(r *http.Request) func() {
		// This matches the requests of the informer cache.
		if strings.HasSuffix(r.URL.Path, "/sites") && r.URL.Query().Get("limit") != "1" {
			select {
			case <-answer:
			case <-r.Context().Done():
			}
		}
		return nil
	})

	shop := w.addSite("shop", `{hosts: [shop.example, "*"], cooldown: 30m, maxTries: 2, controlPath: /c, passthrough: true,
		rateLimit: {total: 20/s, perExit: 7/2m},
		rules: [{match: {status: [200], pathPrefix: /p, header: {name: h, contains: v}, bodyContains: b}, result: rate_limited}]}`)

	operator := w.startWith(env, gatewayURL)
	eventually.True(t, "the operator waits only for Sites", func() bool { return strings.Contains(page(operator.probes, "/readyz"), "Sites have not been read") })
	operator.eventually(t, "/v1/proxies", http.StatusServiceUnavailable)

	close(answer)
	operator.eventually(t, "/v1/proxies", http.StatusOK)
	w.awaitSitesForGateways(operator, `{"namespace":"ns","name":"shop","hosts":["shop.example","*"],"rules":[{"match":{"status":[200],"pathPrefix":"/p",`+
		`"header":{"name":"h","contains":"v"},"bodyContains":"b"},"result":"rate_limited"}],"cooldownSeconds":1800,"maxTries":2,"controlPath":"/c","passthrough":true,`+
		`"rateLimit":{"total":{"count":20,"seconds":1},"perExit":{"count":7,"seconds":120}}}`)
	w.awaitSite(shop, "True InUse []")

	earlier := w.addSite("earlier", `{hosts: ["*", www.shop.example]}`)
	w.awaitSite(shop, "True PartlyShadowed [{* earlier}]")
	fatal(t, w.c.Patch(t.Context(), earlier, mergePatch(`{"spec":{"hosts":["*","shop.example"]}}`)))
	w.awaitSite(shop, "False Shadowed [{* earlier} {shop.example earlier}]")
	w.awaitSite(earlier, "True InUse []")

	fatal(t, w.c.Delete(t.Context(), earlier))
	w.awaitSite(shop, "True InUse []")
	fatal(t, w.c.Delete(t.Context(), shop))
	w.awaitSitesForGateways(operator, "")
}

func TestSite_AnOperatorThatCannotWatchSitesSaysSoOnceAndRecovers(t *testing.T) {
	tier.Full(t, "it waits for the operator to try three times")
	t.Parallel()
	for name, breakRequest := range map[string]func(*http.Request){
		"no CRD":        func(r *http.Request) { r.URL.Path += "-absent" },
		"no permission": func(r *http.Request) { r.Header.Set("Impersonate-User", "nobody") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w, tries := newWorld(t), atomic.Int32{}
			env := interceptAPI(t, func(r *http.Request) func() {
				// The operator confirms a rejection with a second request.
				if strings.HasSuffix(r.URL.Path, "/sites") && tries.Add(1) <= 4 {
					breakRequest(r)
				}
				return nil
			})

			shop := w.addSite("shop", `{hosts: [shop.example]}`)
			operator := w.startWith(env)
			operator.eventually(t, "/v1/proxies", http.StatusOK)
			w.awaitSite(shop, "True InUse []")

			if log := operator.log.String(); strings.Count(log, "Sites are ignored") != 1 || strings.Contains(log, `"level":"error"`) {
				t.Error("the operator did not log exactly one warning and no error")
			}
			fatal(t, w.c.Delete(t.Context(), shop))
		})
	}
}

func TestSite_ShowsItsRatesAndQueueInTheStatus(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	shop := w.addSite("shop", `{hosts: [shop.example], rateLimit: {total: 1/h}}`)
	operator := w.startWith(nil, gatewayURL)
	operator.eventually(t, "/v1/proxies", http.StatusOK)
	w.awaitSite(shop, "True InUse []")

	demand := `{"sites":[{"namespace":"` + w.ns + `","site":"` + w.ns + `/shop","host":"shop.example","lines":[{"principal":"a","waiting":5,"waited":2000}]`
	limit := `,"limits":[{"accepted":10,"span":1000,"pause":9000,"announced":true}]`
	want := v1alpha1.SitePacing{SiteRateLimit: shop.Spec.RateLimit, LearnedPerExit: "52/m", Waiting: 5, WaitSeconds: 2}
	eventually.Succeeds(t, "the pacing in the status", func() error {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, operator.url()+gatewayapi.PacePath+gatewayapi.Query("g"), strings.NewReader(demand+limit+"}]}"))
		fatal(t, err)
		limit = "" // Reporting the limit again would lower the rate further.
		req.Header.Set("Authorization", "Bearer "+strings.TrimPrefix(gatewayToken, "GATEWAY_TOKEN="))
		res, err := http.DefaultClient.Do(req)
		fatal(t, err)
		res.Body.Close()

		fatal(t, w.c.Get(t.Context(), client.ObjectKeyFromObject(shop), shop))
		if got := shop.Status.Pacing; got == nil || *got != want {
			return fmt.Errorf("got %+v", got)
		}
		return nil
	})
}

func TestSite_APlatformIsInUse(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	shops := w.addSite("shops", `{hostsWithHeader: {name: Server, contains: shop}}`)
	operator := w.start(gatewayURL)
	w.awaitSite(shops, "True InUse []")
	operator.eventually(t, "/v1/proxies", http.StatusOK)
	w.awaitSitesForGateways(operator, `{"namespace":"ns","name":"shops","hostsWithHeader":{"name":"Server","contains":"shop"},"hosts":[]}`)
}
