package operator

import (
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

// addSigningVendor adds a Proxy behind which every site has a certificate of the vendor's own CA,
// and returns that CA.
func (w *world) addSigningVendor(name string, change ...func(*v1alpha1.ProxySpec)) string {
	signed := httptest.NewTLSServer(http.HandlerFunc(noContent))
	w.Cleanup(signed.Close)
	ca := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: signed.Certificate().Raw}))
	spec := w.external(func(rw http.ResponseWriter, _ *http.Request) { servers.Tunnel(rw, signed.Listener.Addr().String()) })
	spec.Endpoint.SiteCA = ca
	w.add(name, spec, append(change, func(s *v1alpha1.ProxySpec) { s.HealthCheck.URL = signed.URL })...)
	return ca
}

// snapshotForGateways returns the Sites and the proxies that a gateway gets when it connects.
func (w *world) snapshotForGateways(p *operatorProcess) gatewayapi.Update {
	req, err := http.NewRequestWithContext(w.Context(), http.MethodGet, p.url()+gatewayapi.WatchPath+gatewayapi.Query("g"), nil)
	fatal(w.T, err)
	req.Header.Set("Authorization", "Bearer "+strings.TrimPrefix(gatewayToken, "GATEWAY_TOKEN="))
	res, err := http.DefaultClient.Do(req)
	fatal(w.T, err)
	defer res.Body.Close()

	var used struct {
		Sites   *gatewayapi.Sites
		Proxies []gatewayapi.Proxy
	}
	fatal(w.T, json.NewDecoder(res.Body).Decode(&used))
	return gatewayapi.Update{Sites: used.Sites, Proxies: used.Proxies}
}

// awaitCondition waits until a condition of a Site or a Proxy contains want, or is absent if want
// is empty.
func (w *world) awaitCondition(object client.Object, kind, want string) {
	w.Helper()
	eventually.Succeeds(w.T, "the condition "+kind, func() error {
		fatal(w.T, w.c.Get(w.Context(), client.ObjectKeyFromObject(object), object))
		var got string
		switch o := object.(type) {
		case *v1alpha1.Site:
			got = conditionText(o.Status.Conditions, kind)
		case *v1alpha1.Proxy:
			got = conditionText(o.Status.Conditions, kind)
		}
		if !strings.Contains(got, want) || want == "" && got != "" {
			return fmt.Errorf("got %q, want %q", got, want)
		}
		return nil
	})
}

func TestTenantTrust_HasNoEffectWithoutTheFlag(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	shop := w.addSite("shop", `{hosts: [shop.example], insecureSkipVerify: true}`)
	w.addSigningVendor("vendor")
	operator := w.start(gatewayURL)
	operator.eventually(t, "/v1/proxies", http.StatusOK)

	w.awaitCondition(shop, v1alpha1.ConditionApplied, "False TenantTrustNotAllowed")
	w.awaitCondition(w.proxy("vendor"), v1alpha1.ConditionApplied, "False TenantTrustNotAllowed")
	w.awaitCondition(w.proxy("vendor"), v1alpha1.ConditionHealthy, v1alpha1.ReasonTLSFailed)

	snapshot := w.snapshotForGateways(operator)
	if hosts, ca := snapshot.Sites.All[0].UnverifiedHosts, snapshot.Proxies[0].SiteCA; hosts != nil || ca != "" {
		t.Errorf("a gateway got the unverified hosts %v and the CA %q", hosts, ca)
	}
	fatal(t, w.c.Delete(t.Context(), shop))
}

func TestTenantTrust_TakesEffectWithTheFlagAndTheStatusNamesWhatDoesNot(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	shop := w.addSite("shop", `{hosts: [shop.co.uk, 192.0.2.1, "*", com, co.uk, github.io, kawasaki.jp], insecureSkipVerify: true}`)
	ca := w.addSigningVendor("vendor")
	operator := w.start(gatewayURL, "--inspect-allow-tenant-trust")
	operator.eventually(t, "/v1/proxies", http.StatusOK)

	w.awaitCondition(shop, v1alpha1.ConditionApplied, "instead of *, com, co.uk, github.io, kawasaki.jp")
	w.awaitCondition(w.proxy("vendor"), v1alpha1.ConditionReady, "True")
	w.awaitCondition(w.proxy("vendor"), v1alpha1.ConditionApplied, "")

	snapshot := w.snapshotForGateways(operator)
	if hosts, got := fmt.Sprint(snapshot.Sites.All[0].UnverifiedHosts), snapshot.Proxies[0].SiteCA; hosts != "[shop.co.uk 192.0.2.1]" || got != ca {
		t.Errorf("a gateway got the unverified hosts %v and the CA %q", hosts, got)
	}

	w.addSigningVendor("broken", func(s *v1alpha1.ProxySpec) { s.Endpoint.SiteCA = "-----BEGIN CERTIFICATE-----" })
	w.awaitCondition(w.proxy("broken"), v1alpha1.ConditionApplied, "False InvalidSiteCA")

	fatal(t, w.c.Patch(t.Context(), shop, mergePatch(`{"spec":{"hosts":["shop.co.uk"]}}`)))
	w.awaitCondition(shop, v1alpha1.ConditionApplied, "")
	fatal(t, w.c.Delete(t.Context(), shop))
}
