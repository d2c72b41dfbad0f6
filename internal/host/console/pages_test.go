package console

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	kube "sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/authority"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func TestPages_SayWhatToDoFirst(t *testing.T) {
	t.Parallel()
	x := newRig(t)
	x.open(nil)
	for path, text := range map[string]string{
		"/": "epx create pool", "/pools": "epx create pool", "/proxies": "epx import",
		"/sites": "Connect a crawler", "/principals": "Connect a crawler",
		"/costs": "epx create budget", "/providers": "providers.yaml", "/connect": "0 available proxies match",
	} {
		x.shows(path, text)
	}
}

func TestPages_ShowCausesAndBudgets(t *testing.T) {
	t.Parallel()
	x := newRig(t)
	x.populate("because")
	x.open(nil)
	x.shows("/", "1 of 3 desired")
	x.shows("/pools", "4 of 10 used in the last hour", "Bans before rotation: 2", "QuotaExceeded because")
	x.shows("/proxies/crawl/b", "Ready False Broken because", "Happened because")
	x.shows("/sites/shop.example", "a proxy Cooldown", "shop.example has 0 usable exits. 1 exit is in cooldown")
	x.shows("/principals", "because 1 1 1 10 10% 5 kB")
}

func TestSites_CountExitsAsTheGatewayUsesThem(t *testing.T) {
	t.Parallel()
	x := newRig(t)
	shared := x.put("shared-1", "192.0.2.1")
	x.put("shared-2", "192.0.2.1")
	x.put("unknown-1", "")
	x.put("cordoned", "192.0.2.4", func(p *fleet.Proxy) { p.Cordoned = true })
	x.ban(shared, "shop.example")
	x.ban(shared, "www.shop.example")
	x.ban(x.put("unknown-2", ""), "www.shop.example")
	x.ban(x.put("everywhere", "192.0.2.5"), "")
	x.usage.Add("default", "crawl/shared-1", "myshop.example", usage.Totals{Connections: 1})
	x.open(nil)
	x.shows("/sites", " www.shop.example 1 of 4", " shop.example 2 of 4", " myshop.example 3 of 4", "6 active")
	x.shows("/sites?q=myshop.example", "1 site", "1 active")
}

func TestProxies_SearchFilterSortAndPage(t *testing.T) {
	t.Parallel()
	x := newRig(t)
	for i := range 60 {
		name := fmt.Sprintf("p%02d", i)
		p := x.put(name, fmt.Sprint("192.0.2.", i), func(p *fleet.Proxy) {
			if p.Draining = i == 3; i%20 == 0 {
				p.Attributes["country"] = "fr"
			}
		})
		if x.usage.Add("default", "crawl/"+name, "shop.example", usage.Totals{BytesDown: int64(i)}); i == 20 {
			x.ban(p, "shop.example")
		}
	}

	x.open(nil)
	for query, want := range map[string]string{
		"q=country%3Dfr": "00 20 40", "q=country%3Dfr&sort=-bytes": "40 20 00",
		"q=FR+2.4": "40", "q=country%3Df": "", "q=namespace%3Dcrawl+p07": "07",
		"state=cooldown": "20", "state=available&q=fr": "00 20 40", "state=draining": "03",
		"page=2": "50 51 52 53 54 55 56 57 58 59", "page=99&sort=-name": "09 08 07 06 05 04 03 02 01 00",
	} {
		var got []string
		for _, m := range regexp.MustCompile(`id="proxy:crawl/p(\d+)`).FindAllStringSubmatch(x.shows("/proxies?"+query),
			-1) {
			got = append(got, m[1])
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %v, want %s", query, got, want)
		}
	}
}

func TestConnect_BuildsTheUserName(t *testing.T) {
	t.Parallel()
	x := newRig(t)
	x.put("a", "", func(p *fleet.Proxy) {
		p.Attributes = map[string]string{"target": "shoes", "acme.example/tier": "gold"}
	})
	x.put("b", "")
	x.open(nil)

	query := "/connect?attr.target=shoes&attr.acme.example/tier=gold&session=cart"
	x.shows(query, "http://default,acme.example%2Ftier=gold,attr.target=shoes,session=cart:",
		"1 available proxy matches")
	x.shows(query+"&client=Playwright", "username: 'default,acme.example/tier=gold,attr.target=shoes,session=cart'")
}

func TestConnect_OffersInspectionAndTheCA(t *testing.T) {
	t.Parallel()
	certificate, key, err := authority.Generate(time.Now())
	if err != nil {
		t.Fatal(err)
	}

	ca, err := authority.Parse(certificate, key)
	if err != nil {
		t.Fatal(err)
	}

	x := newRig(t, func(o *server.Options) { o.Inspection.Authority = func() *authority.Authority { return ca } })
	x.open(nil)
	x.shows("/connect?inspection=inspect", "http://default,inspect:",
		"--cacert egress-ca.pem", "download egress-ca.pem")
	x.shows("/connect?inspection=mirror&client=Python", "http://default,mirror:", `verify="egress-ca.pem"`)
	x.shows("/connect?inspection=a'b", "http://default:")

	for _, browser := range []string{"Playwright", "Puppeteer"} {
		page := x.shows("/connect?inspection=mirror&attr.country=de&session=cart&client="+browser,
			"epx run --forward --attr country=de --mirror --session=cart -- node")
		if strings.Contains(page, `id="reveal"`) {
			t.Errorf("the page offers a password that the code for %s has no place for", browser)
		}
	}

	if got := x.want(http.StatusOK, "GET /connect/egress-ca.pem", ""); got != string(ca.PEM()) {
		t.Errorf("the download is %q", got)
	}
}

func TestConnect_SaysThatInspectionNeedsACA(t *testing.T) {
	t.Parallel()
	x := newRig(t)
	x.open(nil)
	if page := x.shows("/connect?inspection=inspect", "The operator has no CA"); !strings.Contains(page,
		`class="primary" disabled`) || strings.Contains(page, `id="ca"`) {
		t.Error("the page offers a snippet or a CA that cannot work")
	}
	x.want(http.StatusNotFound, "GET /connect/egress-ca.pem", "")
}

func TestPages_ShowRefusalsApartFromFailures(t *testing.T) {
	t.Parallel()
	x := newRig(t)
	x.put("a", "")
	x.carry(gatewayapi.Usage{Principal: "default", Proxy: "crawl/a", Target: "shop.example", Connections: 2},
		gatewayapi.Usage{Principal: "default", Target: "shop.example", Refused: 40})
	x.remember(gatewayapi.RecentRequest{
		Principal: "default", Method: "GET", Host: "shop.example", Path: "/private",
		Result: gatewayapi.Failed, Status: http.StatusForbidden, Error: "robots_disallowed",
	})

	x.open(nil)
	x.shows("/sites/shop.example", "GET /private Refused 403 robots_disallowed")
	for _, path := range []string{"/", "/sites", "/sites/shop.example", "/principals"} {
		if page := x.shows(path, "40 refused"); strings.Contains(page, "shop.example fail") {
			t.Errorf("%s takes refusals for failures", path)
		}
	}
}

func TestConnect_SaysWhenTheSnippetCannotWork(t *testing.T) {
	t.Parallel()
	x := newRig(t)
	x.ban(x.put("a", ""), "shop.example")
	x.open(nil)
	x.shows("/connect?attr.city=paris", "http://default,city=paris:", "0 available proxies match")
	x.shows("/connect?url=https://www.shop.example/", "1 available proxy matches; 1 in cooldown for this site")
	x.shows("/sites?q=zz", "No cooldown matches this search.")
	if page := x.want(http.StatusOK, "GET /connect?session=my+cart",
		""); !strings.Contains(page, `class="primary" disabled`) {
		t.Error("a snippet without its session can be copied")
	}
	if page := x.shows("/connect?attr.a'b=c&attr.d=e'f"); !strings.Contains(page, "http://default:") {
		t.Errorf("an invalid attribute reached the snippet: %s", page)
	}
}

func TestActions_NameTheBadField(t *testing.T) {
	t.Parallel()
	x := newRig(t)
	x.populate("text")
	x.open(nil)

	for _, c := range [][3]string{
		{"/pools/crawl/shop/scale", "replicas=-1", "replicas"},
		{"/pools/crawl/shop/scale", "replicas=1}", "replicas"}, {"/pools/crawl/shop/scale", "", "replicas"},
		{"/proxies/crawl/a/clear", "", "target"},
		{"/proxies/crawl/a/clear", "target=" + strings.Repeat("a", maxFormBytes), "target"},
		{"/proxies/crawl/nobody/rotate", "", "no longer exists"},
	} {
		if got := x.act(http.StatusUnprocessableEntity, c[0], c[1]); !strings.Contains(got, c[2]) {
			t.Errorf("%s %.20s: %s", c[0], c[1], got)
		}
	}
	x.unchanged()
}

func TestOperatorDown_SaysSoAndKeepsTheLastData(t *testing.T) {
	tier.Standard(t)
	t.Parallel()
	x := newRig(t)
	x.populate("text")
	x.open(func(o *Options) { o.pingTimeout = 200 * time.Millisecond })
	x.shows("/proxies", "Live", "192.0.2.1")
	x.standby.Store(true)
	x.shows("/proxies", "The operator is not responding", "This is the last data", "192.0.2.1")
	x.shows("/pools", "The operator is not responding", "shop crawl")
	x.shows("/principals", "This page has no data yet")
	x.standby.Store(false)
	x.shows("/proxies", "Live")
}

func TestPermissions_LimitWhatIsShownAndDone(t *testing.T) {
	t.Parallel()
	x := newRig(t)
	x.populate("text")
	forbidden := apierrors.NewForbidden(schema.GroupResource{Resource: "things"}, "", errors.New("no RBAC rule"))
	x.open(func(o *Options) {
		o.Kube = interceptor.NewClient(x.kube, interceptor.Funcs{
			List: func(ctx context.Context, c kube.WithWatch, list kube.ObjectList, opts ...kube.ListOption) error {
				if new(kube.ListOptions).ApplyOptions(opts).Namespace != "crawl" {
					return forbidden
				}
				return c.List(ctx, list, opts...)
			},
			Patch: func(context.Context, kube.WithWatch, kube.Object, kube.Patch, ...kube.PatchOption) error {
				return forbidden
			},
		})
	})

	x.shows("/pools", "shop crawl")
	x.shows("/costs", "limit crawl")
	x.shows("/providers", "Cannot read providers: things is forbidden")
	if page := x.shows("/", "1 of 3 desired"); strings.Contains(page, "Cannot read") {
		t.Error("the overview complains about providers")
	}
	if got := x.act(http.StatusForbidden, "/proxies/crawl/a/cordon", ""); !strings.Contains(got, "no RBAC rule") {
		t.Errorf("got %q", got)
	}
}

func TestNamespace_HidesAndProtectsTheOthers(t *testing.T) {
	t.Parallel()
	x := newRig(t)
	x.populate("text")
	x.put("mine", "192.0.2.9", func(p *fleet.Proxy) { p.Key.Namespace = "team" })
	x.open(func(o *Options) { o.Namespace = "team" })
	x.shows("/proxies", "192.0.2.9")
	x.shows("/connect", "default,namespace=team:")

	for _, path := range append(pages(), "/costs?by=group") {
		if page := x.shows(path); strings.Contains(page, "crawl/") {
			t.Errorf("%s shows another namespace", path)
		}
	}

	for path, form := range actions() {
		if strings.Contains(path, "/crawl/") {
			x.act(http.StatusForbidden, path, form)
		}
	}
	x.unchanged()
}

func TestWithoutKubeconfig_ShowsWhatTheAPIHas(t *testing.T) {
	t.Parallel()
	x := newRig(t)
	x.populate("text")
	x.open(func(o *Options) { o.Kube = nil })
	x.shows("/", "Available proxies 1 of 2 Requests")

	for _, path := range []string{"/", "/proxies", "/proxies/crawl/a"} {
		page := x.shows(path, "Overview Proxies Sites Costs Principals Connect")
		if strings.Contains(page, "Kubernetes") || strings.Contains(page, "Events") {
			t.Errorf("%s speaks of Kubernetes or its Events", path)
		}
	}

	x.shows("/costs", "Total unknown 11 requests")
	x.shows("/pools", "are left out, because this console has no access to Kubernetes", "Live")
	if page := x.shows("/proxies/crawl/a", "192.0.2.1", "Clear"); strings.Contains(page, "/cordon") {
		t.Error("the page offers to cordon")
	}
}

func TestTimeline_BinsUsageAndLeavesOutABinThatJustBegan(t *testing.T) {
	t.Parallel()
	now := time.Date(2030, 1, 2, 3, 0, 5, 0, time.UTC)
	at := func(ago time.Duration, connections int64) client.UsageStep {
		return client.UsageStep{Start: now.Add(-ago), Connections: connections}
	}
	steps := []client.UsageStep{
		at(20*time.Minute, 60), at(65*time.Second, 120), at(55*time.Second, 120), at(-time.Hour, 1),
	}
	line := newTimeline(reading[[]client.UsageStep]{value: steps, at: now}, time.Hour, time.Minute)
	traffic, bars := line.Traffic(), line.Requests()
	if line.Total.Connections != 301 || len(traffic.Bins) != 20 || len(bars.Bins) != 21 {
		t.Fatalf("got %+v in %d and %d bins", line.Total, len(traffic.Bins), len(bars.Bins))
	}
	if !strings.HasPrefix(traffic.Line, "0.0,75.0 ") || !strings.HasSuffix(traffic.Line, " 100.0,0.0 ") ||
		traffic.YLabels[0] != "4" || !strings.HasPrefix(bars.Bins[19].Tip, "02:59: 240 ") {
		t.Errorf("got %+v and %+v", traffic, bars.Bins[19])
	}
}

func TestRotatingProxy_ShowsItsChoicesAndAnExhaustedAccount(t *testing.T) {
	t.Parallel()
	x := newRig(t)
	x.put("fixed", "192.0.2.1")
	vendor := func(p *fleet.Proxy) {
		p.Mode, p.Attributes = v1alpha1.ModeExternal, nil
		p.Rotating = fleet.RotatingSpec(&v1alpha1.Rotating{
			Username: "{username}-{id}",
			Choices:  map[string]v1alpha1.ChoiceValues{"country": {"de", "us"}, "city": {"*"}},
		})
	}
	x.put("acme", "", vendor)

	spent := x.put("spent", "", vendor)
	x.fleet.SetVerdict(spent.Key, fleet.Verdict{
		Subject: spent.Subject(), Health: fleet.Unhealthy,
		Reason: v1alpha1.ReasonAccountExhausted, Message: "<b>no traffic</b> is left",
	})

	x.open(nil)
	x.shows("/proxies/crawl/acme", "Exit rotating, one for each session or lease", "city=* country=de|us")
	x.shows("/proxies/crawl/spent", "<b>no traffic</b> is left")
	x.shows("/providers", "spent crawl Exhausted rotating", "<b>no traffic</b> is left")

	for query, want := range map[string]string{
		"country%3Dde": "All 3", "country%3Dus": "All 2", "city%3Dulm": "All 2",
		"US": "All 2", "country%3Dfr": "All 0",
	} {
		x.shows("/proxies?q="+query, want)
	}

	if page := x.shows("/connect"); !strings.Contains(page, "<option>us") || strings.Contains(page, "<option>*") {
		t.Error("the form must offer the listed values, and not the wildcard")
	}
	x.shows("/connect?attr.country=us&attr.city=ulm", "default,city=ulm,country=us:", "1 available proxy matches")
}

func TestFailingEntry_ShowsItsAddressAndCause(t *testing.T) {
	t.Parallel()
	x := newRig(t)
	dead := x.put("dead", "", func(p *fleet.Proxy) {
		p.Mode = v1alpha1.ModeExternal
		p.Endpoint.Scheme = "socks5"
	})
	x.fleet.SetVerdict(dead.Key, fleet.Verdict{
		Subject: dead.Subject(), Health: fleet.Unhealthy, Message: "connection refused",
	})
	x.open(func(o *Options) { o.Kube = nil })
	for _, path := range []string{"/proxies?state=unhealthy&q=test:3128", "/proxies/crawl/dead"} {
		x.shows(path, "Unhealthy", "dead.proxies.test:3128", "connection refused")
	}
}

func TestPages_ShowTheRemedyAtTheEndOfALongMessage(t *testing.T) {
	t.Parallel()
	x := newRig(t)
	message := strings.Repeat("cause ", 80) + "and its remedy"
	x.populate(message)
	x.open(nil)

	x.shows("/pools", "Broken: "+message, "QuotaExceeded "+message)
	x.shows("/costs", "Broken: "+message)
}
