package operator

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strconv"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/demovendor"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/authority"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	api "github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const (
	// siteRate is the maximum number of bytes per second that the metered site sends to all clients
	// together. It converts a limit in seconds into a limit in bytes.
	siteRate = 1_000_000
	// siteChunk is how many bytes the site sends at a time.
	siteChunk = 20_000
	// vendorPrice is each vendor's price per GB.
	vendorPrice = 4
)

// The ways in which a request passes a gateway.
const viaTunnel, viaPlainRequest, viaInspection = "tunnel", "plain", "inspected"

var requestKinds = []string{viaTunnel, viaPlainRequest, viaInspection}

// meteredCrawl is a crawl through vendors that have a price. The page /N of its site has N bytes.
type meteredCrawl struct {
	*vendorCrawl
	plain, secure *httptest.Server
}

func newMeteredCrawl(t *testing.T, operatorArgs ...string) *meteredCrawl {
	args := append(writeCA(t, t.TempDir()).flags(), operatorArgs...)
	x := &meteredCrawl{vendorCrawl: newVendorCrawl(t, demovendor.Username, demovendor.Password, args...)}
	ticks := time.NewTicker(time.Second * siteChunk / siteRate)
	t.Cleanup(ticks.Stop)
	site := pagesAtRate(ticks.C)
	x.plain = serve(t, site)
	x.secure = httptest.NewTLSServer(site)
	t.Cleanup(x.secure.Close)
	return x
}

// pagesAtRate sends one chunk of one page for each tick.
func pagesAtRate(ticks <-chan time.Time) http.HandlerFunc {
	chunk := make([]byte, siteChunk)
	return func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		size, _ := strconv.Atoi(strings.TrimPrefix(r.URL.Path, "/"))
		w.Header().Set("Content-Length", strconv.Itoa(size))

		for ; size > 0; size -= siteChunk {
			select {
			case <-ticks:
			case <-r.Context().Done():
				return
			}
			w.Write(chunk[:min(size, siteChunk)])
			http.NewResponseController(w).Flush()
		}
	}
}

// addPricedVendor is addVendor with a price.
func (x *meteredCrawl) addPricedVendor(scheme string) *demovendor.Vendor {
	v := x.addVendor(scheme)
	fatal(x.T, x.c.Patch(x.Context(), x.proxy(scheme), mergePatch(fmt.Sprintf(`{"spec":{"tier":1,"price":{"perGB":"%d"}}}`, vendorPrice))))
	x.allReady()
	return v
}

// addBudget creates a Budget, and waits until it is active. It skips the test if the Budget is
// about to refill.
func (x *meteredCrawl) addBudget(name, spec string) *v1alpha1.Budget {
	x.Helper()
	b := &v1alpha1.Budget{Namespace: x.ns, Name: name}
	fatal(x.T, yaml.UnmarshalStrict([]byte(spec), &b.Spec))
	if _, end := budget.Period(b.Spec.Period).Around(time.Now()); time.Until(end) < 3*time.Minute {
		x.Skip("the Budget's period would end during the test")
	}

	fatal(x.T, x.c.Create(x.Context(), b))
	x.Cleanup(func() { x.c.Delete(context.Background(), b) })

	x.awaitBudget(b, "is active", func() bool {
		return strings.HasPrefix(conditionText(b.Status.Conditions, v1alpha1.BudgetConditionEffective), "True")
	})
	return b
}

// awaitBudget waits for a current status that meets a condition, and leaves the Budget's last state
// in b.
func (x *meteredCrawl) awaitBudget(b *v1alpha1.Budget, what string, met func() bool) {
	x.Helper()
	eventually.Succeeds(x.T, "the Budget "+b.Name+" "+what, func() error {
		var fresh v1alpha1.Budget
		fatal(x.T, x.c.Get(x.Context(), client.ObjectKeyFromObject(b), &fresh))
		*b = fresh
		if b.Status.ObservedGeneration != b.Generation || !met() {
			return fmt.Errorf("the status is %+v", b.Status)
		}
		return nil
	})
}

func saysExhausted(b *v1alpha1.Budget) bool {
	return strings.HasPrefix(conditionText(b.Status.Conditions, v1alpha1.BudgetConditionExhausted), "True")
}

func within2Percent(got, want int64) bool { return 50*max(got-want, want-got) <= want }

func (x *meteredCrawl) startGateway() *gatewayProcess {
	certificate := authority.Encode([]*x509.Certificate{x.secure.Certificate()})
	return x.crawl.startGateway("--site-ca-file", tempFile(x.T, "site.crt", string(certificate)))
}

// The two reasons for which a gateway responds with budget_exhausted.
var (
	errBudgetSpent = errors.New("the Budget is spent")
	errShareUsed   = errors.New("the gateway has used its part of the Budget")
)

// siteClient asks the metered site for pages through one gateway, and keeps its connection.
type siteClient struct {
	*http.Client
	site string
}

func (x *meteredCrawl) newClient(g *gatewayProcess, kind string, parameters ...string) siteClient {
	roots, err := x.access.RootCAs()
	fatal(x.T, err)
	roots.AddCert(x.secure.Certificate())

	site := x.secure.URL
	switch kind {
	case viaPlainRequest:
		site = x.plain.URL
	case viaInspection:
		parameters = append(parameters, api.Inspect)
	}

	transport := &http.Transport{
		Proxy: http.ProxyURL(g.url(parameters...)), TLSClientConfig: &tls.Config{RootCAs: roots},
		OnProxyConnectResponse: func(_ context.Context, _ *url.URL, _ *http.Request, r *http.Response) error { return rejectionIn(r) },
	}
	x.Cleanup(transport.CloseIdleConnections)
	return siteClient{&http.Client{Transport: transport, Timeout: 2 * eventually.DefaultLimit}, site}
}

// rejectionIn returns nil for the status 200.
func rejectionIn(r *http.Response) error {
	if r.StatusCode == http.StatusOK {
		return nil
	}

	text, _ := io.ReadAll(r.Body)
	switch {
	case r.StatusCode != http.StatusServiceUnavailable || !strings.Contains(r.Header.Get("Proxy-Status"), "budget_exhausted"):
		return fmt.Errorf("%s: %s", r.Status, text)
	case strings.Contains(string(text), "is spent"):
		return errBudgetSpent
	}
	return errShareUsed
}

func (c siteClient) download(size int) error { return c.exchange(http.MethodGet, "", size) }

// exchange sends a body, and reads a page of that size.
func (c siteClient) exchange(method, body string, size int) error {
	request, err := http.NewRequest(method, fmt.Sprint(c.site, "/", size), strings.NewReader(body))
	if err != nil {
		return err
	}

	response, err := c.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()

	if err := rejectionIn(response); err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, response.Body)
	return err
}

// crawlUntil requests pages until the gateway rejects one for the given reason. Before that, some
// pages are expected to be cut off.
func (c siteClient) crawlUntil(reason error) error {
	return eventually.Within(2 * eventually.DefaultLimit).Poll(func() error {
		err := c.download(2 * siteChunk)
		if errors.Is(err, reason) {
			return nil
		}
		return errors.Join(fmt.Errorf("no response says that %w", reason), err)
	})
}
