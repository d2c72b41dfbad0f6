package health

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"sync/atomic"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

func TestProbe_IsNotServedFromTheProxysCache(t *testing.T) {
	squid := servers.Squid(t, "")
	var hits atomic.Int32
	origin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		hits.Add(1)
		w.Header().Set("Cache-Control", "public, max-age=3600")
		fmt.Fprint(w, "ok")
	}))
	defer origin.Close()

	crawler := http.Client{Transport: &http.Transport{
		Proxy: http.ProxyURL(&url.URL{Scheme: "http", Host: squid.String()}), DisableKeepAlives: true,
	}}
	eventually.True(t, "Squid to cache the page", func() bool {
		before := hits.Load()
		res, err := crawler.Get(origin.URL)
		return err == nil && res.Body.Close() == nil && res.StatusCode == http.StatusOK && hits.Load() == before
	})

	target := Target{
		Endpoint: fleet.Endpoint{Scheme: "http", Host: squid.Addr().String(), Port: int32(squid.Port())},
		Probe:    v1alpha1.Probe{URL: origin.URL, Timeout: time.Minute},
	}

	prober := NewProber(ProberOptions{})
	if r := prober.Probe(t.Context(), target); !r.OK {
		t.Fatalf("with the origin up: %+v", r)
	}

	origin.Close()
	if r := prober.Probe(t.Context(), target); r.OK {
		t.Error("the probe passes although the origin has stopped")
	}
}
