package demosite

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"
)

func TestTheListedProxiesReachAServerOnAnyLoopbackAddress(t *testing.T) {
	demo, err := Start(t.Context(), 0)
	if err != nil {
		t.Fatal(err)
	}
	defer demo.Close()
	listener, err := net.Listen("tcp", "127.0.33.1:0")
	if err != nil {
		t.Fatal(err)
	}
	page := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "own page") })
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: page}}
	server.Start()
	defer server.Close()

	proxy := &url.URL{Scheme: "http", Host: demo.address(vendorAddresses[0]), User: url.UserPassword(username, password)}
	client := &http.Client{Transport: &http.Transport{Proxy: http.ProxyURL(proxy), DisableKeepAlives: true}}
	response, err := client.Get(server.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if body, _ := io.ReadAll(response.Body); string(body) != "own page" {
		t.Errorf("the response is %s: %s", response.Status, body)
	}
}
