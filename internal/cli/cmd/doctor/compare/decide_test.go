package compare

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

var responses = map[rune]Response{
	'-': {},
	'o': {Result: site.OK, Status: 200},
	'b': {Result: site.Banned, Status: 403, Rule: "status 403"},
	'c': {Result: site.Banned, Status: 200, Rule: "rules[0]"},
	'l': {Result: site.RateLimited, Status: 429, Rule: "status 429"},
	'r': {Result: site.OK, Status: 302},
	'k': {Result: site.OK, Status: 403, Rule: "rules[1]"},
	'5': {Result: Failed, Status: 503, Message: "the site responded with 503"},
	'u': {Result: Unknown, Status: 200},
	'h': {Result: Failed, Error: "tls_protocol_error", Message: "the handshake failed"},
	'2': {Result: Failed, Error: "http2_required", Message: "the site speaks only HTTP/2"},
	'v': {Result: Failed, Status: 505, Message: "the site responded with 505"},
	'x': {Result: Failed, Error: "tls_certificate_error", Message: "the certificate is expired"},
	'$': {Result: Failed, Error: "budget_exhausted", Message: "the Budget is spent"},
	'n': {Result: Failed, Error: "no_match", Message: "no proxy matches"},
}

// pool has an exit for each word, whose letters are the inspected, the uninspected, the control and
// the mirrored response.
func pool(name, exits string, changes ...func(*Group)) Group {
	g := Group{Namespace: "default", ID: "pool/" + name}
	for word := range strings.FieldsSeq(exits) {
		r := []rune(word + "--")
		g.Exits = append(g.Exits, Exit{
			Inspected: responses[r[0]], Uninspected: responses[r[1]],
			Control: responses[r[2]], Mirrored: responses[r[3]],
		})
	}

	for _, change := range changes {
		change(&g)
	}
	return g
}

func governedBy(host string) func(*Group) {
	return func(g *Group) {
		g.Site = "shop"
		g.spec = &site.Spec{Hosts: []string{host}, ControlPath: "/start", BarredTiers: policy.Above(0)}
	}
}

func cooling(g *Group) {
	for i := range g.Exits {
		g.Exits[i].Banned = true
	}
}

func TestDecide(t *testing.T) {
	const requests, address = "epx requests --site shop.example", "https://shop.example/item/7"
	shop := governedBy("shop.example")
	for name, c := range map[string]struct {
		groups         []Group
		plain, partial bool
		want           Finding
		text, next     string
	}{
		"every exit gets the page": {
			groups: []Group{pool("a", "oo oo")}, want: Works, text: "with the status 200", next: requests,
		},
		"no CA": {groups: []Group{pool("a", "-o -o")}, want: Works},
		"only inspection works": {
			groups: []Group{pool("a", "ob ob")}, want: Works, text: "blocks epx's own connections",
		},
		"an untested group": {
			groups: []Group{pool("a", "oo"), pool("b", "$$")}, want: Works,
			text: "no result for the pool b: the Budget is spent",
		},
		"a block that has ended": {
			groups: []Group{pool("a", "oo", func(g *Group) { g.Blocked = true })},
			want:   Works, text: "epx unban --target shop.example",
		},

		"a rule allows the status": {groups: []Group{pool("a", "kk")}, want: Works, text: "with the status 403"},
		"a redirect": {
			groups: []Group{pool("a", "rr rr")}, want: NoPage,
			text: "responds with 302 instead of a page. That can be a block",
			next: "epx run -- curl -i " + address,
		},
		"one group is redirected": {
			groups: []Group{pool("a", "rr"), pool("b", "oo")}, want: NoPage,
			text: "Other requests get the page",
		},
		"some server errors": {
			groups: []Group{pool("a", "o5 oo")}, want: NoPage,
			text: "responds with 503", next: "epx top --site shop.example",
		},
		"only server errors": {
			groups: []Group{pool("a", "55")}, want: NoResponse, text: "the site responded with 503",
		},
		"the exits are in cooldown": {
			groups: []Group{pool("a", "oo oo", cooling)}, want: InCooldown,
			next: "epx unban --target shop.example",
		},

		"one exit is banned": {
			groups: []Group{pool("a", "oo bbo oo")}, want: BlocksSomeExits,
			text: "[status 403]", next: requests,
		},
		"a ban between two requests": {groups: []Group{pool("a", "ob")}, want: BlocksSomeExits},
		"a captcha": {
			groups: []Group{pool("a", "oo cco", shop)}, want: BlocksSomeExits,
			text: "rules[0] of the Site shop",
		},
		"most IDs of a vendor are bad": {groups: []Group{pool("a", "bo bbb bbo bbb bbb")}, want: BlocksSomeExits},
		"a ban and a limit":            {groups: []Group{pool("a", "ll bbb")}, want: BlocksSomeExits},

		"another group works": {
			groups: []Group{pool("a", "bbb bbb"), pool("b", "oo")}, want: BlocksGroup,
			text: "blocks the pool a, but not the pool b", next: "epx usage --by site",
		},
		"the block spares the home": {groups: []Group{pool("a", "bbo bbo"), pool("b", "oo bbo")}, want: BlocksGroup},
		"a selector": {
			groups: []Group{pool("a", "bbb")}, partial: true, want: BlocksGroup,
			next: "epx doctor --compare " + address,
		},
		"a spent Budget": {
			groups: []Group{pool("a", "bbb"), pool("b", "$$")}, want: BlocksGroup, next: "epx get budgets",
		},
		"maxTier": {
			groups: []Group{pool("a", "bbb"), pool("b", "nn", shop, func(g *Group) { g.Tier = 1 })},
			want:   BlocksGroup, next: "epx edit site shop",
		},

		"every group is blocked": {
			groups: []Group{pool("a", "bbb"), pool("b", "bbb")},
			want:   BlocksEveryone, next: "epx run -- curl -i " + address,
		},
		"the URL is the control": {groups: []Group{pool("a", "bb bb")}, want: BlocksEveryone},
		"an unreadable Site":     {groups: []Group{pool("a", "cuc cuc")}, want: BlocksEveryone, text: "[rules[0]]"},
		"the gateway knows better": {
			groups: []Group{pool("a", "bbo", func(g *Group) { g.Blocked = true })},
			want:   BlocksEveryone, text: "on other pages too",
		},
		"the gateway has banned it": {
			groups: []Group{pool("a", "bbo", func(g *Group) { g.Exits[0].Banned = true })},
			want:   BlocksEveryone,
		},

		"a list is used up": {
			groups: []Group{pool("a", "bbb bbb", cooling)}, want: BlocksEveryone,
			text: "more addresses or a lower rate help", next: "epx usage --by site",
		},
		"an earlier run has used it up": {
			groups: []Group{pool("a", "bbb bbb")}, want: BlocksEveryone, text: "then new addresses help",
		},
		"new members fail too": {
			groups: []Group{pool("a", "bbb bbb", cooling, func(g *Group) { g.Blocked = true })},
			want:   BlocksEveryone, text: "may also refuse these networks",
		},
		"a fresh exit fails too": {
			groups: []Group{pool("a", "bbb bbb", func(g *Group) { g.Exits[0].Banned = true })},
			want:   BlocksEveryone, text: "then new addresses help",
		},

		"the control works": {
			groups: []Group{pool("a", "bbo bbb"), pool("b", "bbb")}, want: ForbidsURL,
			text: "but / works", next: "epx create site shop.example --forbidden-path /item/7",
		},
		"a captcha for one page": {
			groups: []Group{pool("a", "cco", shop)}, want: ForbidsURL, text: "but /start works", next: requests,
		},

		"some requests are limited": {
			groups: []Group{pool("a", "ol oo"), pool("b", "oo")}, want: RateLimited,
			text: "through the pool a.", next: "epx create site shop.example --rate 1/s",
		},
		"the pace hides the limit": {
			groups: []Group{pool("a", "oo", func(g *Group) { g.LearnedRate = "4/s" })}, want: RateLimited,
			text: "a learned 4/s per exit", next: "epx create site shop.example --rate-per-exit 216/m",
		},
		"a Site for every host": {
			groups: []Group{pool("a", "ll", governedBy("*"))}, want: RateLimited,
			next: "epx create site shop.example --rate 1/s",
		},

		"mirror helps": {
			groups: []Group{pool("a", "bo-o bo-b")}, want: BlocksHandshake,
			next: "epx create site shop.example --mirror",
		},
		"only HTTP/2": {
			groups: []Group{pool("a", "2o-o")}, want: BlocksHandshake,
			text: "speaks only HTTP/2:", next: "epx create site shop.example --mirror",
		},
		"HTTP/1.1 gets 505": {
			groups: []Group{pool("a", "vo-o", shop)}, want: BlocksHandshake,
			text: "speaks only HTTP/2:", next: "epx edit site shop",
		},
		"the Site has mirror": {
			groups: []Group{pool("a", "bo", shop, func(g *Group) { g.spec.Mirror = true })},
			want:   BlocksHandshake, text: "does not help",
		},
		"Go's handshake is refused": {
			groups: []Group{pool("a", "bbb")}, want: BlocksEveryone, text: "inspection needs --mirror",
		},
		"inspected requests get 403": {
			groups: []Group{pool("a", "bo-b bo-b bbb")}, want: BlocksHandshake,
			text: "mirrored requests too", next: "epx create site shop.example --passthrough",
		},
		"the handshake fails": {
			groups: []Group{pool("a", "ho", shop, func(g *Group) { g.Namespace = "team" })},
			want:   BlocksHandshake, next: "epx edit site shop --namespace team",
		},
		"plain HTTP has none": {groups: []Group{pool("a", "bo")}, plain: true, want: BlocksSomeExits},
		"an untrusted certificate": {
			groups: []Group{pool("a", "xo")}, want: Works, text: "failed: the certificate is expired",
		},

		"nothing responds": {groups: []Group{pool("a", "xx")}, want: NoResponse, next: "epx doctor " + address},
		"no proxy is up": {
			groups: []Group{{ID: "pool/a", unavailable: "it is down"}}, want: NoResponse, text: "it is down",
		},
	} {
		r := Decide(Question{URL: address, Host: "shop.example", TLS: !c.plain, Partial: c.partial, Home: "default"},
			c.groups)
		text, next := fmt.Sprint(r.Message, r.Rules, r.Notes), strings.Join(r.Next.Command, " ")
		if r.Finding != c.want || !strings.Contains(text, c.text) || c.next != "" && next != c.next {
			t.Errorf("%s: got %s, %q and %q; want %s, %q and %q", name, r.Finding, text, next, c.want, c.text, c.next)
		}
	}
}

func TestDecide_AdvisesNoMirrorForASiteThatHasServedTheCrawler(t *testing.T) {
	r := Decide(Question{Host: "shop.example", TLS: true, Served: true}, []Group{pool("a", "bbb")})
	if r.Finding != BlocksEveryone || strings.Contains(r.Message, "mirror") {
		t.Errorf("got %s and %q", r.Finding, r.Message)
	}
}

func TestDecide_BlamesNoURLWhileTheSiteRefusesPagesThatHaveWorked(t *testing.T) {
	r := Decide(Question{Host: "shop.example", TLS: true, RefusesExits: true}, []Group{pool("a", "bbo bbo")})
	if r.Finding != BlocksEveryone {
		t.Errorf("got %s and %q", r.Finding, r.Message)
	}
}

func TestDecide_NamesTheFileOfASiteThatNoCommandCanChange(t *testing.T) {
	served := diagnosis.Installation{
		Kind: diagnosis.Serve, FileOf: func(_, _, _ string) string { return "/srv/shop.yaml" },
	}
	for want, g := range map[string]Group{
		"[epx create site shop.example --forbidden-path /item/7]": pool("a", "bbo"),
		"in the Site shop in /srv/shop.yaml. Then check that it applies [epx get sites]": pool("a",
			"bbo", governedBy("shop.example")),
	} {
		q := Question{
			URL: "https://shop.example/item/7", Host: "shop.example", TLS: true,
			Home: "default", Installation: served,
		}
		if got := fmt.Sprint(Decide(q, []Group{g}).Next); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestSample_IsBoundedAndKeepsPoolsAndVendors(t *testing.T) {
	f := Fleet{
		Host: "shop.example",
		Available: []client.Proxy{
			{Name: "vendor", Tier: 1, Rotating: &client.Rotating{}, Price: client.Price{PerGB: "0.40"}},
		},
		Cooldowns: []client.Cooldown{{Name: "own-90", Target: "shop.example", Result: client.ResultBanned}},
		Paced: []client.PacedTarget{
			{Target: "shop.example", LearnedPerExit: "4/s"},
			{Target: "news.example", LearnedPerExit: "9/s"},
		},
		Blocked: []client.BlockedGroup{
			{Group: "pool/own", Target: "shop.example"},
			{Group: "proxy/vendor", Target: "news.example"},
		},
	}

	for i := range 100 {
		member := client.Proxy{Name: fmt.Sprint("own-", i), Group: "pool/own", Price: client.Price{PerGB: "0.0"}}
		f.Available = append(f.Available, client.Proxy{Name: fmt.Sprint("a-", i)}, member)
	}

	groups, omitted := Sample(f)
	if len(groups) != MaxGroups || omitted != 102-MaxGroups {
		t.Fatalf("got %d groups, and %d were omitted", len(groups), omitted)
	}

	own, vendor := groups[0], groups[MaxGroups-1]
	if want := []Exit{
		{Proxy: "own-0"},
		{Proxy: "own-1"},
		{Proxy: "own-90", Banned: true},
	}; !slices.Equal(own.Exits, want) || own.Metered || !own.Blocked || own.LearnedRate != "4/s" {
		t.Errorf("the pool is %+v", own)
	}
	if vendor.ID != "proxy/vendor" || len(vendor.Exits) != idsPerVendor || !vendor.Metered || vendor.Blocked {
		t.Errorf("the vendor is %+v", vendor)
	}
}
