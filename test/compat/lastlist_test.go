package compat

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/spf13/pflag"
	corev1 "k8s.io/api/core/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/standalone"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/importer"
)

// vendorStatus is a vendor's API that responds with this status. It uses no socket, because the
// sample is valid for only one URL.
type vendorStatus int

func (status vendorStatus) RoundTrip(r *http.Request) (*http.Response, error) {
	page := `{"count": 2, "next": "/second", "results": ["a.test:8080:customer:password"]}`
	if r.URL.Path == "/second" {
		page = `["b.test:8080:customer:password"]`
	}
	return &http.Response{StatusCode: int(status), Request: r, Body: io.NopCloser(strings.NewReader(page))}, nil
}

// openList reads the vendor's list as epx serve does in dir.
func openList(t *testing.T, dir string, vendor vendorStatus) *importer.List {
	t.Setenv(importer.EnvAuthorization, "Token sample")
	before := http.DefaultTransport
	http.DefaultTransport = vendor
	defer func() { http.DefaultTransport = before }()

	var flags importer.Flags
	set := pflag.NewFlagSet("serve", pflag.ContinueOnError)
	flags.Register(set, true)
	flags.KeepLastList(standalone.Dir(dir))
	must(t, set.Set(importer.ProxiesFlag, "https://vendor.test/list?token=sample"))

	list, err := flags.Open(t.Context(), nil, t.Output(), "default")
	must(t, err)
	return list
}

func TestLastList_WriteSample(t *testing.T) {
	if *samples == "" {
		t.Skip("runs at a release, with -samples")
	}

	openList(t, *samples, http.StatusOK)
}

func TestLastList_ReplacesAFailedDownload(t *testing.T) {
	eachRelease(t, "last-list.json", func(t *testing.T, r release) {
		openList(t, string(r), http.StatusServiceUnavailable).Deliver(func(proxies []*v1alpha1.Proxy, secrets []*corev1.Secret) {
			if len(proxies) != 2 || len(secrets) != 1 || string(secrets[0].Data["password"]) != "password" {
				t.Errorf("got the Proxies %v and the Secrets %v", proxies, secrets)
			}
		})
	})
}
