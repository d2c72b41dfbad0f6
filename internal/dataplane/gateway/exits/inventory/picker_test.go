package inventory

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
)

func pickFrom(c *Class, usable func(*Proxy) bool) *Proxy {
	for _, r := range c.ByTier(policy.AllTiers) {
		if p := r.Pick("", time.Time{}, usable); p != nil {
			return p
		}
	}
	return nil
}

func TestPicker_AgreesWithAScan(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		k, login := newPicker(0), &gatewayapi.Principal{}
		var open []*Proxy
		names, countries := rapid.IntRange(0, 40), rapid.SampledFrom([]string{"", "de", "fr"})
		put := func(t *rapid.T, i int) {
			k.put(&Spec{
				Name: fmt.Sprint(i), ID: fmt.Sprint(i, rapid.Bool().Draw(t, "replaced")),
				Available:  rapid.IntRange(0, 9).Draw(t, "available") < 9,
				Attributes: map[string]string{"country": countries.Draw(t, "country")},
				Tier:       rapid.SampledFrom([]policy.Tier{0, 0, 1, 9}).Draw(t, "tier"),
				Capped:     rapid.IntRange(0, 9).Draw(t, "capped") == 9}, nil)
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
					open[i].AddLoad(-1)
					open = slices.Delete(open, i, i+1)
				}
			},
			"pick": func(t *rapid.T) {
				p := Client{Selector: countries.Draw(t, "country")}
				if p.Selector != "" {
					p.Filter.Selector = map[string]string{"country": p.Selector}
				}

				only := rapid.SampledFrom([]string{"", "", "3", "17"}).Draw(t, "usable")
				usable := func(p *Proxy) bool { return strings.HasSuffix(p.Spec.Name, only) }
				var candidates []*Proxy
				for _, c := range k.proxies {
					if c.Spec.Available && !c.Spec.Capped && p.Filter.Matches(&c.Spec.Proxy) && usable(c) {
						candidates = append(candidates, c)
					}
				}

				kindCounts := map[Kind]int{}
				for _, c := range k.proxies {
					if p.Filter.Matches(&c.Spec.Proxy) {
						kindCounts[c.kind()]++
					}
				}

				if counted := k.class(login, &p).kindCounts; !maps.Equal(counted, kindCounts) {
					t.Fatalf("the class has counted %v, and a scan %v", counted, kindCounts)
				}

				got := pickFrom(k.class(login, &p), usable)
				if got == nil && len(candidates) == 0 {
					return
				}
				if !slices.Contains(candidates, got) || slices.ContainsFunc(candidates, func(c *Proxy) bool {
					return c.Spec.Tier < got.Spec.Tier || c.Spec.Tier == got.Spec.Tier && c.load < got.load
				}) {
					t.Fatalf("picked %+v of %d candidates", got, len(candidates))
				}
				got.AddLoad(1)
				open = append(open, got)
			},
		})
	})
}

func TestPicker_BoundsItsClassesWhileAClientKeepsChangingItsSelector(t *testing.T) {
	k, login := newPicker(0), &gatewayapi.Principal{}
	for i := range maxClasses + 1 {
		k.class(login, &Client{Selector: fmt.Sprint(i)})
	}
	if len(k.classes) > maxClasses {
		t.Errorf("the picker has %d classes", len(k.classes))
	}
}
