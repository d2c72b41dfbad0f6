package demosite

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

func TestEachSectionBlocksInItsOwnWay(t *testing.T) {
	pages := NewPages()
	site, err := ServeHTTPS(t.Context(), netip.MustParseAddr("127.0.0.1"), pages)
	if err != nil {
		t.Fatal(err)
	}
	defer site.Close()

	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(site.Certificate)

	// crawl asks for 60 pages from one address, and returns how many it got.
	crawl := func(from, section string) (got int) {
		dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}
		client := &http.Client{
			Transport: &http.Transport{DialContext: dialer.DialContext, TLSClientConfig: &tls.Config{RootCAs: roots}},
		}
		defer client.CloseIdleConnections()

		for page := range 60 {
			resp, err := client.Get(fmt.Sprint(site.URL, section, page))
			if err != nil {
				t.Fatal(err)
			}

			body, _ := io.ReadAll(resp.Body)
			resp.Body.Close()
			if resp.StatusCode == http.StatusOK && string(body) == from {
				got++
			}
		}
		return got
	}

	for section, want := range map[string][2]int{
		Shop: {30, 30}, Catalog: {50, 50}, Archive: {54, 54}, Outlet: {60, 40},
	} {
		if got := [2]int{crawl("127.0.0.2", section), crawl("127.0.0.3", section)}; got != want {
			t.Errorf("two addresses got %v pages of %s, want %v", got, section, want)
		}
	}

	if got, want := pages.Counts(Outlet), (Counts{Requests: 120, Blocked: 20, BlockedAddresses: 1}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestTheMarketBlocksThreeFreshAddressesInTen(t *testing.T) {
	pages := NewPages()
	for i := range 1000 {
		r := httptest.NewRequest(http.MethodGet, Market+"a", nil)
		r.RemoteAddr = fmt.Sprintf("127.128.%d.%d:1", i/256, i%256)
		pages.ServeHTTP(httptest.NewRecorder(), r)
	}

	if got := pages.Counts(Market).Blocked; got < 270 || got > 330 {
		t.Errorf("%d of 1,000 addresses were blocked, want about 300", got)
	}
}

func TestRateLimitsHoldInEverySecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for section, want := range map[string]int{Search: 3 * 2 * SearchRate, Feed: 3 * FeedRate} {
			pages, got := NewPages(), 0
			for i := range 300 { // two addresses for three seconds
				r, w := httptest.NewRequest(http.MethodGet, section+"a", nil), httptest.NewRecorder()
				r.RemoteAddr = fmt.Sprintf("127.0.0.%d:1", 2+i%2)
				if pages.ServeHTTP(w, r); w.Code == http.StatusOK {
					got++
				} else if w.Code != http.StatusTooManyRequests || w.Header().Get("Retry-After") != "1" {
					t.Fatalf("%s responded with %d and %v", section, w.Code, w.Header())
				}
				<-time.After(10 * time.Millisecond)
			}

			if got != want {
				t.Errorf("got %d pages of %s, want %d", got, section, want)
			}
		}
	})
}
