package upgrade

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
	"github.com/egress-proxies/egress-proxies-operator/test/limiter"
)

// A gateway reports the limits that it meets, and the operator learns rates from them. During a
// downgrade, the new gateway runs with the release's operator.
func TestUpgrade_RatesAreLearnedWithEitherProgramOfARelease(t *testing.T) {
	tier.Full(t, "builds the release")
	eachReleaseSince(t, "f1c54f7e", upgradeWhileLearning)
}

func upgradeWhileLearning(t *testing.T, release string) {
	ca := writeKeyPair(t)
	h, upgrade := startReleaseWithGateway(t, release, "--inspect-ca-cert-file="+ca+"/tls.crt", "--inspect-ca-key-file="+ca+"/tls.key")
	probed, local := startSite(t, "127.0.0.1"), fmt.Sprintf("provider: host, port: %d", h.port)
	createProxies(h.sh, probed, map[string]string{"a": local, "b": local})
	released := startGateway(h, probed, "released.log")
	released.awaitPage(",inspect", probed)

	// A downgrade goes back only one release.
	if release == releases[len(releases)-1] {
		h.sh.run(`go build -o "$1/new-gateway" ./cmd/egress-gateway && mv "$1/new-gateway" "$1/bin/egress-gateway"`, h.dir)
		current := startGateway(h, probed, "current.log")
		current.awaitPage(",inspect", probed)
		current.crawlsALimitedSite("id=1")
		current.crawlsALimitedSite("")
	}

	upgrade()
	released.awaitPage(",inspect", probed)
	released.crawlsALimitedSite("id=2")
	released.crawlsALimitedSite("")
}

// crawlsALimitedSite expects to get every page of a site that limits the rate of the given cookie.
// Without a cookie, the site limits all clients, and the operator must learn a rate.
func (g *gateway) crawlsALimitedSite(cookie string) {
	var mu sync.Mutex
	limit := limiter.SlidingWindow(10, time.Second)
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		if r.Header.Get("Cookie") == cookie && !limit.Allows("", time.Now()) {
			w.Header().Set("Retry-After", "1")
			w.WriteHeader(http.StatusTooManyRequests)
		}
	}))
	defer site.Close()

	crawler := g.crawler(",inspect")
	for page := range 50 {
		req, err := http.NewRequestWithContext(g.t.Context(), http.MethodGet, fmt.Sprint(site.URL, "/page/", page), nil)
		must(g.t, err)
		if cookie != "" {
			req.Header.Set("Cookie", cookie)
		}
		res, err := crawler.Do(req)
		must(g.t, err)
		_, err = io.Copy(io.Discard, res.Body)
		must(g.t, err)
		must(g.t, res.Body.Close())
		if res.StatusCode != http.StatusOK {
			g.t.Errorf("page %d with the cookie %q: got %s", page, cookie, res.Status)
		}
	}

	paced, err := g.api.PacedTargets(g.t.Context())
	must(g.t, err)
	hasLearned := slices.ContainsFunc(paced, func(p client.PacedTarget) bool { return p.LearnedPerExit != "" })
	if cookie == "" && !hasLearned {
		g.t.Errorf("the operator has learned no rate: %+v", paced)
	}
}
