package demosite

import (
	"io"
	"net/http"
	"net/url"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

func TestTheListedProxiesReachAServerOnAnyLoopbackAddress(t *testing.T) {
	demo, err := Start(t.Context(), 0)
	if err != nil {
		t.Fatal(err)
	}
	defer demo.Close()
	site := servers.Site(t, "127.0.33.1:0", func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, "own page")
	})

	proxy := &url.URL{
		Scheme: "http", Host: demo.address(vendorAddresses[0]), User: url.UserPassword(username, password),
	}
	client := &http.Client{Transport: &http.Transport{Proxy: http.ProxyURL(proxy), DisableKeepAlives: true}}
	response, err := client.Get(site)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if body, _ := io.ReadAll(response.Body); string(body) != "own page" {
		t.Errorf("the response is %s: %s", response.Status, body)
	}
}
