package filter_test

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/hostlist"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/failure"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/filter"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
)

type stageFunc func(*pipeline.Request)

func (f stageFunc) RoundTrip(_ context.Context, req *pipeline.Request) (*message.Response, *message.Failure) {
	f(req)
	return &message.Response{}, nil
}

// rules are what the operator and the flags allow the client.
type rules struct {
	destinations forwardproxy.DestinationPolicy
	hosts        *hostlist.List
	sites        []*site.Spec
	namespaces   []string
}

// apply returns the rejection of req, or nil. It checks that the next stage gets exactly the
// requests that are not rejected.
func (r rules) apply(t *testing.T, req *pipeline.Request) *message.Failure {
	t.Helper()
	sites := &site.Holder{}
	sites.Set(site.NewIndex(r.sites))
	passed := false
	stage := filter.New(filter.Options{
		Internal:          r.destinations.Internal,
		AllowPrivateNames: r.destinations.AllowsPrivateNetwork(),
		IsMetadataService: forwardproxy.IsMetadataService,
		HostsOf:           func(*exits.Client) *hostlist.List { return r.hosts },
		Sites:             sites,
		NamespacesOf:      func(*exits.Client) []string { return r.namespaces },
	}, stageFunc(func(*pipeline.Request) { passed = true }))
	_, rejected := stage.RoundTrip(t.Context(), req)
	if passed != (rejected == nil) {
		t.Errorf("the rejection is %v, but the next stage was called: %t", rejected, passed)
	}
	return rejected
}

func get(host, path string, fields ...message.Field) *pipeline.Request {
	m := &message.Request{
		Method: http.MethodGet, Fields: fields,
		Host: host, Address: net.JoinHostPort(host, "443"),
		Path: path,
	}
	return &pipeline.Request{Request: m, From: &exits.Client{}, SiteHost: message.CanonicalHost(host), Inspected: true}
}

func shopOnly(t *testing.T) *hostlist.List {
	t.Helper()
	hosts, err := hostlist.New([]string{"shop.test"}, []string{"ads.shop.test"})
	if err != nil {
		t.Fatal(err)
	}
	return hosts
}

func refusing(namespace string, kinds ...site.Resource) *site.Spec {
	return &site.Spec{Namespace: namespace, Name: "shop", Hosts: []string{"shop.test"}, Refuse: kinds}
}

func TestStage_RejectsInternalDestinationsInEveryNotation(t *testing.T) {
	for name, c := range map[string]struct {
		hosts []string
		allow string
		want  *message.Failure
	}{
		"names of the loopback address": {hosts: []string{"localhost", "a.LOCALHOST."}, want: failure.Prohibited},
		"IPv4 addresses": {
			hosts: []string{"127.0.0.1", "127.0.0.1.", "10.0.0.1", "192.168.0.1", "169.254.1.1", "0.0.0.0"},
			want:  failure.Prohibited,
		},
		"numbers that resolvers accept": {
			hosts: []string{"127.1", "0x7f000001", "0X7F.0.0.0X1", "2130706433", "0177.0.0.1"},
			want:  failure.Prohibited,
		},
		"IPv6 addresses": {
			hosts: []string{"::1", "::", "fd00::a", "fe80::1%eth0"}, want: failure.Prohibited,
		},
		"IPv4 inside IPv6": {
			hosts: []string{"::ffff:10.0.0.1", "::ffff:a00:1", "64:ff9b::a00:1", "2002:a00:1::"},
			want:  failure.Prohibited,
		},
		"metadata services": {
			hosts: []string{"169.254.169.254", "169.254.170.2", "fd00:ec2::254", "Metadata.Google.Internal."},
			want:  failure.MetadataProhibited,
		},
		"private names": {
			hosts: []string{
				"splash", "SPLASH.", "search.default.svc.cluster.local", "search.default.svc", "db.Internal.",
				"printer.LOCAL", "nas.home.arpa", "nas.lan", "localhost.localdomain",
			},
			want: failure.NameProhibited,
		},
		"a private name with further dots": {hosts: []string{"db.internal.."}, want: failure.Prohibited},
		"public names that resemble private ones pass": {
			hosts: []string{"shop.example", "local.shop.test", "db.internal.shop.test", "x.notlocal", "myhome.arpa"},
		},
		"loopback opens no private name": {hosts: []string{"splash"}, allow: "127.0.0.0/8", want: failure.NameProhibited},
		"a public network opens no private name": {
			hosts: []string{"splash"}, allow: "203.0.113.0/24", want: failure.NameProhibited,
		},
		"a private address opens private names":      {hosts: []string{"splash", "db.internal"}, allow: "10.9.0.5/32"},
		"a mapped network opens private names":       {hosts: []string{"splash"}, allow: "::ffff:100.64.0.0/112"},
		"a private IPv6 network opens private names": {hosts: []string{"splash"}, allow: "fd00::/8"},
		"all addresses open private names":           {hosts: []string{"splash"}, allow: "0.0.0.0/0"},
		"other addresses pass":                       {hosts: []string{"203.0.113.7", "2001:db8::1"}},
		"names that resemble them pass": {
			hosts: []string{"1.shop.test", "x.cafe", "localhost.shop.test", "10.0.0.1.shop.test"},
		},
		"an allowed network passes": {
			hosts: []string{"127.0.0.1", "localhost", "::ffff:127.0.0.1"}, allow: "127.0.0.0/8",
		},
		"an allowed network opens no more": {
			hosts: []string{"10.0.0.1", "::1"}, allow: "127.0.0.0/8", want: failure.Prohibited,
		},
	} {
		t.Run(name, func(t *testing.T) {
			var r rules
			if c.allow != "" {
				r.destinations.Allow = []netip.Prefix{netip.MustParsePrefix(c.allow)}
			}

			for _, host := range c.hosts {
				if got := r.apply(t, get(host, "/")); got != c.want {
					t.Errorf("%s got %v, want %v", host, got, c.want)
				}
			}
		})
	}
}

func TestStage_RejectsAHostThatTheTokenDoesNotAllowWhereverItIsNamed(t *testing.T) {
	for name, c := range map[string]struct {
		host, serverName, authority, target string
		// rejected is the host under which the rejection is recorded. It is empty if the request passes.
		rejected string
	}{
		"an allowed host passes":      {host: "shop.test", serverName: "shop.test", authority: "shop.test"},
		"its subdomain passes":        {host: "WWW.shop.test.", authority: "WWW.shop.test.:443"},
		"another destination":         {host: "news.test", rejected: "news.test"},
		"a name with the same ending": {host: "myshop.test", rejected: "myshop.test"},
		"a denied subdomain":          {host: "ADS.shop.test.", rejected: "ads.shop.test"},
		"an address":                  {host: "192.0.2.1", rejected: "192.0.2.1"},
		"another TLS server name":     {host: "shop.test", serverName: "news.test", rejected: "news.test"},
		"another Host field":          {host: "shop.test", authority: "news.test", rejected: "news.test"},
		"another host in the target": {
			host: "shop.test", authority: "shop.test", target: "https://news.test/", rejected: "news.test",
		},
		"a Host field that is no host": {host: "shop.test", authority: "shop.test@news.test", rejected: "shop.test"},
	} {
		t.Run(name, func(t *testing.T) {
			req := get(c.host, cmp.Or(c.target, "/"))
			req.ServerName = c.serverName
			if c.authority != "" {
				req.Fields = []message.Field{{Name: "Host", Value: c.authority, Kind: message.Host}}
			}

			switch got := (rules{hosts: shopOnly(t)}).apply(t, req); {
			case c.rejected == "" && got != nil:
				t.Errorf("got %v, want the request to pass", got)
			case c.rejected != "" && (got != failure.HostNotAllowed || req.SiteHost != c.rejected):
				t.Errorf("got %v for %s, want a rejection for %s", got, req.SiteHost, c.rejected)
			}
		})
	}
}

func TestStage_RejectsWhatASiteRefusesByPurposeOrElseByExtension(t *testing.T) {
	r := rules{sites: []*site.Spec{refusing("ns", site.Image, site.Font, site.Media)}, namespaces: []string{"ns"}}
	for name, c := range map[string]struct {
		host, path, purpose string
		want                *message.Failure
	}{
		"an image without an extension":      {path: "/pixel", purpose: "image", want: failure.RefusedBySite},
		"an extension in capitals":           {path: "/a.JPG?size=2", want: failure.RefusedBySite},
		"a font":                             {path: "/a.woff2", purpose: "font", want: failure.RefusedBySite},
		"a video":                            {path: "/film", purpose: "video", want: failure.RefusedBySite},
		"a segment that a script fetches":    {path: "/1.m4s", purpose: "empty", want: failure.RefusedBySite},
		"an image that is opened as a page":  {path: "/a.png", purpose: "document"},
		"a kind that the Site does not name": {path: "/a.css", purpose: "style"},
		"an extension in the query":          {path: "/page?file=a.png"},
		"an image of another host":           {host: "news.test", path: "/a.png", purpose: "image"},
	} {
		t.Run(name, func(t *testing.T) {
			req := get(cmp.Or(c.host, "shop.test"), c.path)
			if c.purpose != "" {
				req.Fields = []message.Field{{Name: "Sec-Fetch-Dest", Value: c.purpose}}
			}
			if got := r.apply(t, req); got != c.want {
				t.Errorf("got %v, want %v", got, c.want)
			}
		})
	}
}

func TestStage_RejectsARequestThatIsNotInspectedOnlyIfTheSiteRefusesEverything(t *testing.T) {
	for kind, want := range map[site.Resource]*message.Failure{
		site.Image: nil, site.Everything: failure.RefusedBySite,
	} {
		req := get("shop.test", "/a.png")
		req.Inspected = false
		if got := (rules{sites: []*site.Spec{refusing("ns", kind)}, namespaces: []string{"ns"}}).apply(t,
			req); got != want {
			t.Errorf("a Site that refuses %s gives %v, want %v", kind, got, want)
		}
	}
}

func TestStage_BarsOnlyTheNamespaceOfTheRefusingSite(t *testing.T) {
	req := get("shop.test", "/a.png")
	got := rules{sites: []*site.Spec{refusing("ns", site.Image)}, namespaces: []string{"ns", "other"}}.apply(t, req)
	if got != nil || !slices.Equal(req.Barred, []string{"ns"}) || req.BarredBy != failure.RefusedBySite {
		t.Errorf("got %v, with %v barred by %v, want the request to pass without the exits of ns",
			got, req.Barred, req.BarredBy)
	}
}

func TestStage_AlsoFiltersWhatTheGatewayFetchesForARequest(t *testing.T) {
	for name, c := range map[string]struct {
		rules rules
		host  string
		want  bool
	}{
		"an allowed host":         {rules{hosts: shopOnly(t)}, "www.shop.test", true},
		"a host beyond the token": {rules{hosts: shopOnly(t)}, "news.test", false},
		"an internal address":     {rules{}, "10.0.0.1", false},
	} {
		t.Run(name, func(t *testing.T) {
			req := get("shop.test", "/")
			c.rules.apply(t, req)
			if got := req.Allows(get(c.host, "/robots.txt").Request); got != c.want {
				t.Errorf("the further request is allowed: %t, want %t", got, c.want)
			}
		})
	}
}
