package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
	"github.com/egress-proxies/egress-proxies-operator/test/flakyproxy"
)

var errReplaced = errors.New("not the host's own response")

// hostKind describes how a host treats every client. The name of the kind is a part of the host's name.
type hostKind struct {
	name    string
	percent int
	fault   flakyproxy.ConnectFault
	// rejection is the status of every response, unless it is 0.
	rejection                      int
	redirects, challenges, expired bool
	// shop makes the host part of a shop platform, whose hosts share one rate limit for each client
	// address.
	shop bool
}

// hostKinds returns the kinds of hosts with their shares. The totals of dead and of blocking hosts
// follow a published scan of ten million domains, and the other shares are estimates.
func hostKinds() []hostKind {
	return []hostKind{
		{name: "pages", percent: 43},
		{name: "shop", percent: 6, shop: true},
		{name: "redirect", percent: 20, redirects: true},
		{name: "nodns", percent: 11, fault: flakyproxy.ConnectFault{Refused: true, Status: http.StatusServiceUnavailable}},
		{name: "refused", percent: 1, fault: flakyproxy.ConnectFault{Refused: true, Status: http.StatusBadGateway}},
		{name: "silent", percent: 2, fault: flakyproxy.ConnectFault{Hangs: true, Status: http.StatusGatewayTimeout}},
		{name: "403", percent: 4, rejection: http.StatusForbidden},
		{name: "challenge", percent: 4, rejection: http.StatusForbidden, challenges: true},
		{name: "429", percent: 1, rejection: http.StatusTooManyRequests},
		{name: "404", percent: 4, rejection: http.StatusNotFound},
		{name: "500", percent: 1, rejection: http.StatusInternalServerError},
		{name: "503", percent: 1, rejection: http.StatusServiceUnavailable},
		{name: "expired", percent: 2, expired: true},
	}
}

// kindOf returns the kind of a host. An unknown name counts as a host that serves pages.
func kindOf(host string) hostKind {
	kinds := hostKinds()
	return kinds[max(0, slices.IndexFunc(kinds, func(k hostKind) bool { return strings.HasSuffix(host, "-"+k.name+".test") }))]
}

// hostName returns the name of a host. Each hundred hosts have exactly the shares of hostKinds, in
// an order that depends on the seed.
func hostName(number int) string {
	rank := rand.New(rand.NewPCG(*seed, uint64(number/100))).Perm(100)[number%100]
	kinds := hostKinds()
	for rank >= kinds[0].percent {
		rank -= kinds[0].percent
		kinds = kinds[1:]
	}
	return fmt.Sprintf("h%d-%s.test", number, kinds[0].name)
}

// openWeb serves all hosts of a broad crawl from one server.
type openWeb struct {
	pages, shops *site
	urlsPerHost  int
	authority    *harness.Authority

	mu       sync.Mutex
	requests int
	// costs counts the requests for each hopeless host, which is one that never serves a page, and
	// for each of its URLs. A host's count includes failed connections.
	costs map[string]float64
}

func newOpenWeb(pages *site, urlsPerHost int, authority *harness.Authority) *openWeb {
	shops := pages.siteOptions
	shops.limit = limitPerAddress(20, 10*time.Second)
	return &openWeb{pages: pages, shops: newSite(shops), urlsPerHost: urlsPerHost, authority: authority, costs: map[string]float64{}}
}

// url returns the URL of a page. Consecutive pages cycle through a hundred hosts until each host
// has had urlsPerHost URLs, and then move on to the next hundred.
func (o *openWeb) url(page int) string {
	host := page/(100*o.urlsPerHost)*100 + page%100
	return fmt.Sprint("https://", hostName(host), pagePath, page)
}

func (o *openWeb) connect(destination string) flakyproxy.ConnectFault {
	host, _, _ := net.SplitHostPort(destination)
	kind := kindOf(host)
	if kind.fault.Status != 0 || kind.expired {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.costs[host]++
	}
	return kind.fault
}

func (o *openWeb) certificate(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	life := time.Hour
	if kindOf(hello.ServerName).expired {
		life = -time.Minute
	}
	certificate, err := o.authority.Issue(hello.ServerName, time.Now().Add(life))
	return &certificate, err
}

func (o *openWeb) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	kind := kindOf(req.Host)
	o.count(req, kind)
	if kind.challenges {
		w.Header().Set("Cf-Mitigated", "challenge")
	}

	switch {
	case kind.rejection != 0:
		w.WriteHeader(kind.rejection)
		fmt.Fprint(w, rejectionPage(req.Host))
	case kind.redirects && !strings.HasPrefix(req.Host, "www."):
		http.Redirect(w, req, "https://www."+req.Host+req.URL.Path, http.StatusMovedPermanently)
	case kind.shop:
		w.Header().Set("Powered-By", "Shopify")
		o.shops.ServeHTTP(w, req)
	default:
		o.pages.ServeHTTP(w, req)
	}
}

func rejectionPage(host string) string {
	return "<html><title>" + host + " has no page for you</title></html>"
}

func (o *openWeb) count(req *http.Request, kind hostKind) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.requests++
	if kind.rejection != 0 {
		o.costs[req.Host]++
		o.costs[req.Host+req.URL.Path]++
	}
}

// counts returns the requests to all hosts, and the highest cost of a hopeless URL. A host's cost
// is divided among its URLs.
func (o *openWeb) counts() (requests int, costliest string, highest float64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for name, cost := range o.costs {
		if !strings.Contains(name, pagePath) {
			cost /= float64(o.urlsPerHost)
		}
		if cost > highest {
			costliest = name
			highest = cost
		}
	}
	return o.requests, costliest, highest
}

// highestMeanCost returns the mean cost of a URL for the kind of hopeless host that costs the most.
func (o *openWeb) highestMeanCost() (highest float64) {
	o.mu.Lock()
	defer o.mu.Unlock()

	costs, urls := map[string]float64{}, map[string]int{}
	for name, cost := range o.costs {
		if !strings.Contains(name, pagePath) {
			kind := kindOf(name).name
			costs[kind] += cost
			urls[kind] += o.urlsPerHost
		}
	}

	for kind, cost := range costs {
		highest = max(highest, cost/float64(urls[kind]))
	}
	return highest
}

// get follows redirects, and compares the response with what the host sends.
func (o *openWeb) get(ctx context.Context, transport http.RoundTripper, p page) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, o.url(p.number), http.NoBody)
	if err != nil {
		return err
	}

	rejection := kindOf(req.Host).rejection
	resp, err := (&http.Client{Transport: transport}).Do(req)
	if err != nil && rejection != 0 {
		return fmt.Errorf("%w: %w", errReplaced, err)
	}
	if err != nil {
		return err
	}
	defer resp.Body.Close() //nolint:errcheck // reading has reported any error

	if resp.StatusCode == http.StatusOK {
		version, _ := strconv.Atoi(resp.Header.Get(versionField))
		return verify(resp.Body, p.content(version), func() {})
	}

	text, _ := io.ReadAll(io.LimitReader(resp.Body, 300)) // A cut body differs from the host's page.
	own := resp.StatusCode == rejection && string(text) == rejectionPage(req.Host)
	if rejection != 0 && !own {
		return fmt.Errorf("%w: %s: %s: %q", errReplaced, req.Host, resp.Status, text)
	}
	return errors.New(resp.Status)
}
