package operator

import (
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/demovendor"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
)

// vendorGrammar is the spec.rotating for the mock vendor. Its IDs are too long to occur in a text
// by chance.
const vendorGrammar = `
username: "customer-{username}[-cc-{country:upper}]-sessid-{id}"
id: {length: 12, alphabet: Alphanumeric}
choices: {country: ["*"]}
errors:
- {meaning: Exhausted, match: {status: [407], header: {name: X-Error-Description, contains: traffic limit}}}
- {meaning: NoExit, match: {status: [502], header: {name: X-Error-Description}}}
- {meaning: SiteProhibited, match: {status: [403], header: {name: X-Error-Description, contains: restricted target}}}
`

var vendorSchemes = []string{"http", "https", "socks5"}

// vendorCrawl is a crawl whose proxies are rotating vendors, and whose operator can be restarted on
// one address.
type vendorCrawl struct {
	*crawl
	// account is in the Secret of every vendor.
	account demovendor.Options
	// certificate and key are those of the vendors that use TLS, in PEM form.
	certificate, key []byte
	// address and args are the operator's.
	address string
	args    []string
}

func newVendorCrawl(t *testing.T, username, password string, operatorArgs ...string) *vendorCrawl {
	x := &vendorCrawl{
		crawl: &crawl{world: newWorld(t), providers: noProviders}, account: demovendor.Options{Username: username, Password: password},
		address: ports.Address(t), args: operatorArgs,
	}
	x.site = x.startSite("127.0.0.1:0")

	dir := t.TempDir()
	writeCertificate(t, dir)
	var err error
	x.certificate, err = os.ReadFile(filepath.Join(dir, "tls.crt"))
	fatal(t, err)
	x.key, err = os.ReadFile(filepath.Join(dir, "tls.key"))
	fatal(t, err)

	fatal(t, x.c.Create(t.Context(), x.credentials(username, password)))
	x.restart()
	return x
}

func (x *vendorCrawl) restart() {
	p := x.startOperator(append([]string{loopbackAllowed, "--discovery-bind-address", x.address}, x.args...)...)
	p.api = x.address
	p.eventually(x.T, "/v1/proxies", http.StatusOK)
	x.use(p)
}

// addVendor starts a vendor, and creates a Proxy for it. The scheme is also the Proxy's name and
// its attribute "name".
func (x *vendorCrawl) addVendor(scheme string) *demovendor.Vendor {
	options, endpoint := x.account, &v1alpha1.Endpoint{Host: "127.0.0.1", Scheme: scheme}
	if scheme == "https" {
		pair, err := tls.X509KeyPair(x.certificate, x.key)
		fatal(x.T, err)
		options.Certificate = &pair
		endpoint.TLS = &v1alpha1.EndpointTLS{CABundle: x.certificate}
	}

	v, err := demovendor.Start(x.Context(), options)
	fatal(x.T, err)
	x.Cleanup(v.Close)
	endpoint.Port = int32(v.Address.Port())

	spec := v1alpha1.ProxySpec{Mode: v1alpha1.ModeExternal, Endpoint: endpoint}
	fatal(x.T, yaml.UnmarshalStrict([]byte(vendorGrammar), &spec.Rotating))
	x.add(scheme, spec, rarelyProbed, authenticated, attribute("name", scheme))
	return v
}

// idsAt returns the distinct IDs that a vendor has seen, including those of probes.
func idsAt(v *demovendor.Vendor) map[string]bool {
	ids := map[string]bool{}
	for _, username := range v.Usernames() {
		ids[demovendor.ID(username)] = true
	}
	return ids
}

// isVendorExit reports whether an address that a site has seen belongs to a mock vendor.
func isVendorExit(address string) bool { return strings.HasPrefix(address, "127.128.") }

// fetch gets a page over a new connection. Any status but 200 is an error, whose message includes
// the header and the body.
func fetch(proxy *url.URL, trust *tls.Config, page string) (body string, header http.Header, err error) {
	transport := &http.Transport{Proxy: http.ProxyURL(proxy), TLSClientConfig: trust, DisableKeepAlives: true}
	response, err := (&http.Client{Transport: transport}).Get(page)
	if err != nil {
		return "", nil, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %v: %s", response.Status, response.Header, text)
	}
	return string(text), response.Header, err
}
