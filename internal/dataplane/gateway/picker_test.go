package gateway

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
)

func pickFrom(c *class, usable func(*proxy) bool) *proxy {
	for _, r := range c.ladder(policy.AllTiers) {
		if p := r.pick("", time.Time{}, usable); p != nil {
			return p
		}
	}
	return nil
}

func TestPicker_AgreesWithAScan(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		k, login := newPicker(), &gatewayapi.Principal{}
		var open []*proxy
		names, countries := rapid.IntRange(0, 40), rapid.SampledFrom([]string{"", "de", "fr"})
		put := func(t *rapid.T, i int) {
			k.put(&spec{Proxy: gatewayapi.Proxy{
				Name: fmt.Sprint(i), ID: fmt.Sprint(i, rapid.Bool().Draw(t, "replaced")), Available: rapid.IntRange(0, 9).Draw(t, "available") < 9,
				Attributes: map[string]string{"country": countries.Draw(t, "country")},
				Tier:       rapid.SampledFrom([]policy.Tier{0, 0, 1, 9}).Draw(t, "tier"), Capped: rapid.IntRange(0, 9).Draw(t, "capped") == 9,
			}})
		}
		for i := range names.Draw(t, "fleet") {
			put(t, i)
		}
		t.Repeat(map[string]func(*rapid.T){
			"put":    func(t *rapid.T) { put(t, names.Draw(t, "name")) },
			"remove": func(t *rapid.T) { k.remove(fmt.Sprint(names.Draw(t, "name"))) },
			"forget": func(*rapid.T) { k.forgetClasses() },
			"close": func(t *rapid.T) {
				if len(open) > 0 {
					i := rapid.IntRange(0, len(open)-1).Draw(t, "connection")
					open[i].addLoad(-1)
					open = slices.Delete(open, i, i+1)
				}
			},
			"pick": func(t *rapid.T) {
				var p parameters
				if country := countries.Draw(t, "country"); country != "" {
					p.parse("x,country=" + country)
				}
				only := rapid.SampledFrom([]string{"", "", "3", "17"}).Draw(t, "usable")
				usable := func(p *proxy) bool { return strings.HasSuffix(p.spec.Name, only) }
				var candidates []*proxy
				for _, c := range k.proxies {
					if c.spec.Available && !c.spec.Capped && p.filter.Matches(&c.spec.Proxy) && usable(c) {
						candidates = append(candidates, c)
					}
				}
				got := pickFrom(k.class(login, &p), usable)
				if got == nil && len(candidates) == 0 {
					return
				}
				if !slices.Contains(candidates, got) || slices.ContainsFunc(candidates, func(c *proxy) bool {
					return c.spec.Tier < got.spec.Tier || c.spec.Tier == got.spec.Tier && c.load < got.load
				}) {
					t.Fatalf("picked %+v of %d candidates", got, len(candidates))
				}
				got.addLoad(1)
				open = append(open, got)
			},
		})
	})
}

func FuzzParseUsername(f *testing.F) {
	for _, seed := range []string{"a", "a,session=1,ttl=5,strict=true,target=A.example.,wait=0", "a,attr.ttl=1,namespace=b,example.com/c=", "a,,=,\r\n=1"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, username string) {
		var p, again parameters
		if failed := p.parse(username); failed != nil {
			if strings.ContainsFunc(failed.Text, func(c rune) bool { return c < ' ' || c > '~' || c == '<' }) {
				t.Fatalf("the response repeats the input: %q", failed.Text)
			}
			return
		}
		// The selector is the key of a cache, so it must say everything about the filter.
		if again.parse(strings.TrimSuffix("a,"+p.selector, ",")) != nil || fmt.Sprint(again.filter) != fmt.Sprint(p.filter) {
			t.Fatalf("%q has the filter %v, but its selector %q has %v", username, p.filter, p.selector, again.filter)
		}
	})
}

// BenchmarkPick measures admitting a connection, picking its proxy with a tenth of the fleet in cooldown, and giving the proxy back.
func BenchmarkPick(b *testing.B) {
	for _, size := range []int{10, 10_000} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			g := New(Options{MaxPerPrincipal: 1})
			u := &gatewayapi.Update{Epoch: "e", Settings: &gatewayapi.Settings{Logins: []gatewayapi.Login{{Digest: sha256.Sum256(nil)}}}}
			for i := range size {
				id := fmt.Sprint("ns/proxy-", i)
				u.Proxies = append(u.Proxies, gatewayapi.Proxy{Name: id, ID: id, Available: true, Attributes: map[string]string{"country": "de"}})
				if i%10 == 0 {
					u.Cooldowns = append(u.Cooldowns, gatewayapi.Cooldown{Owner: id, Target: "shop.example", Left: 3_600_000})
				}
			}
			g.apply(u, true)
			for b.Loop() {
				admitted, failed := g.Admit(",country=de", "", true)
				if failed != nil {
					b.Fatal(failed.Text)
				}
				r := admitted.(*route)
				r.host = "www.shop.example"
				if r.try, failed = r.choose(b.Context()); failed != nil {
					b.Fatal(failed.Text)
				}
				r.try.counted = true // nothing empties the usage here
				r.Close(nil)
			}
		})
	}
}
