package gateway_test

import (
	"fmt"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

const refusedByRule = "403 refused_by_site_rule"

func inOtherNamespace(p *fleet.Proxy) { p.Key.Namespace = "other" }

func TestRefuse_GoesByPurposeOrElseByExtension(t *testing.T) {
	w := newWeb(t, echoExit)
	w.addExit("a")
	w.setSite(site.Spec{Refuse: []site.Resource{site.Image}})
	g, sent := w.startInspector(), 0
	for _, c := range []struct{ path, purpose, want string }{
		{"/pixel", "image", refusedByRule}, {"http://shop.test/a.png", "", refusedByRule},
		{"/a.png", "document", "200 1"},
	} {
		client := g.crawler("")
		if c.purpose != "" {
			client.header.Set("Sec-Fetch-Dest", c.purpose)
		}
		w.want(c.path+" as "+c.purpose, client.get(c.path).String(), c.want)
		if c.want != refusedByRule {
			sent++
		}
	}
	w.want("requests at the site", fmt.Sprint(len(w.seen())), fmt.Sprint(sent))
}

func TestRefuse_AllNeedsNoInspection(t *testing.T) {
	w := newWeb(t, echoExit)
	w.addExit("a")
	w.setSite(site.Spec{Refuse: []site.Resource{site.Everything}})
	g := w.startInspector()
	for _, parameters := range []string{"", ",inspect", ",session=s", ",pin/ns/a"} {
		w.want("a tunnel with "+parameters, g.connect("WWW.shop.test.", parameters).Status, refusedByRule)
	}
	w.want("a plain request", g.send("GET http://shop.test/", g.credentials("")).Status, refusedByRule)
	w.want("connections", fmt.Sprint(w.connections.Load()), "0")
}

func TestRefuse_TakesOnlyTheExitsOfItsNamespace(t *testing.T) {
	t.Parallel()
	for name, limit := range map[string]int32{"uncapped": 0, "capped": 4} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, echoExit)
			w.addExit("a", func(p *fleet.Proxy) { p.Cap = limit })
			w.addExit("foreign", inOtherNamespace, func(p *fleet.Proxy) { p.Cap = limit; p.Tier = 1 })
			w.setSite(site.Spec{Refuse: []site.Resource{site.Image}})
			g := w.startInspector()
			w.want("an image", g.crawler("").get("/a.png").body, "foreign")
			w.want("with a selector", g.crawler(",name=a").get("/a.png").String(), refusedByRule)

			session := g.crawler(",session=s")
			w.want("a page of a session", session.get("/").body, "a")
			w.want("its image", session.get("/a.png").String(), refusedByRule)
			w.want("its next page", session.get("/").body, "a")
		})
	}
}
