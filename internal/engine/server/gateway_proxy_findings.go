package server

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// proxyFinding is a validated gatewayapi.ProxyFinding.
type proxyFinding struct {
	proxyTrait
	tries, failures int
	lastError       string
}

// proxyTrait is the key by which the findings of several gateways are merged.
type proxyTrait struct {
	proxy types.NamespacedName
	trait string
}

// proxyFindingsOf returns what a gateway's report says about single proxies, such as that one is
// slow, without malformed entries. It keeps an entry with an unknown Trait, because a newer gateway
// may have sent it.
func proxyFindingsOf(r *gatewayapi.Report) (findings []proxyFinding) {
	for _, f := range firstOf(r.ProxyFindings, gatewayapi.MaxProxyFindings) {
		key, ok := parseObjectKey(f.Proxy)
		if ok && len(f.Proxy) <= maxNameBytes && isWord(string(f.Trait)) {
			tries := min(max(f.Tries, 0), maxReportedCount)
			findings = append(findings, proxyFinding{
				proxy: key, trait: string(f.Trait),
				tries: tries, failures: min(max(f.Failures, 0), tries), lastError: clipped(f.LastError, maxWordBytes),
			})
		}
	}
	return findings
}

// aboutProxies merges what the gateways have found about the proxies that principal may see, and
// sorts the result by Trait, such as slow or flaky.
func (t *findingTable) aboutProxies(proxies *fleet.Store, principal *Principal, now time.Time) []client.ProxyFinding {
	merged := map[proxyTrait]client.ProxyFinding{}
	for _, r := range t.current(now) {
		for _, f := range r.proxies {
			p := proxies.Get(f.proxy)
			if p == nil || !principal.sees(p) {
				continue
			}

			others := merged[f.proxyTrait]
			view := client.ProxyFinding{
				Namespace: p.Key.Namespace, Name: p.Key.Name, Trait: f.trait,
				Tries: others.Tries + f.tries, Failures: others.Failures + f.failures, LastError: cmp.Or(f.lastError, others.LastError),
			}
			if p.Endpoint.Host != "" {
				view.Address = p.Endpoint.Address()
			}
			merged[f.proxyTrait] = view
		}
	}

	return slices.SortedFunc(maps.Values(merged), func(a, b client.ProxyFinding) int {
		return cmp.Or(cmp.Compare(a.Trait, b.Trait), cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
	})
}
