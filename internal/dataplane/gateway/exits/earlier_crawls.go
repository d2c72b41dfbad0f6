package exits

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
)

// This file connects a request with package recall.

func (c *candidates) crawlIn(namespace string) gatewayapi.Crawl {
	return gatewayapi.Crawl{Namespace: namespace, Site: c.siteKey(namespace).Site, Principal: c.client.Principal}
}

// recallRate has the site paced at the rate of an earlier crawl, if the request begins a new one.
func (c *candidates) recallRate() {
	if c.m.recall.IsEmpty() {
		return
	}
	for kind := range c.m.view.Kinds(c.client) {
		if rate := c.m.recall.Request(c.crawlIn(kind.Namespace), c.now); rate != nil {
			c.m.o.Pacing.Recall(c.siteKey(kind.Namespace), rate)
		}
	}
}

// wasRefusedEarlier reports whether p is tried last, because the site has refused it in an earlier crawl.
func (c *candidates) wasRefusedEarlier(p *inventory.Proxy) bool {
	switch {
	case c.m.recall.IsEmpty():
		return false
	case c.request.isHypothetical:
		return c.m.recall.WouldTryLast(c.crawlIn(p.Spec.Namespace), p.Spec.ID, c.now)
	}
	return c.m.recall.TriesLast(c.crawlIn(p.Spec.Namespace), p.Spec.ID, c.now)
}

func crawlOf(t *Try) gatewayapi.Crawl {
	return gatewayapi.Crawl{Namespace: t.spec.Namespace, Site: t.Site().Key, Principal: t.client.Principal}
}

// confirmEarlierLimit follows the rejection of t. An exit that has never worked says nothing about a rate.
func confirmEarlierLimit(t *Try) {
	if !t.m.recall.IsEmpty() && t.known().HasServed(t.subject.ExitID) && t.m.recall.Rejected(crawlOf(t)) {
		t.m.o.Pacing.Rejected(t.subject.SiteKey())
	}
}

// forgetEarlierRefusal follows a page through t.
func forgetEarlierRefusal(t *Try) {
	if t.m.recall.IsEmpty() {
		return
	}
	if crawl := crawlOf(t); t.m.recall.Served(crawl, t.spec.ID) {
		t.m.servedAgain = append(t.m.servedAgain,
			gatewayapi.Treatment{Crawl: crawl, Host: t.subject.Host, Name: t.spec.Name, ID: t.spec.ID})
	}
}
