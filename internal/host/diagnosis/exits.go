package diagnosis

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// ProxyRefusal says that the proxies refuse tunnels to host. status is 0 for SOCKS proxies.
func ProxyRefusal(host string, status int) string {
	text := "the proxies refuse " + host
	if status != 0 {
		text += fmt.Sprintf(" with status %d", status)
	}

	if strings.Contains(host, ":") { // A URL has an IPv6 address in brackets.
		host = "[" + strings.Trim(host, "[]") + "]"
	}
	return fmt.Sprintf("%s; epx check LIST https://%s/ shows their reason", text, host)
}

// IsRefusedByProxies reports whether proxies have refused a site, and none has got a response from it.
func IsRefusedByProxies(row *client.ActivityRow) bool {
	return row.ProxyRefusal != nil && row.Failures >= row.Requests && (row.Inspected == nil || row.Inspected.Tries == 0)
}

func (d describer) proxyRefusal() string {
	if !IsRefusedByProxies(d.row) {
		return ""
	}
	return ProxyRefusal(d.row.Key, d.row.ProxyRefusal.Status)
}

var skipCauses = map[gatewayapi.SkipCause]string{
	gatewayapi.SkipsForTier:     "above the Site’s maxTier",
	gatewayapi.SkipsForBudget:   "stopped by a Budget",
	gatewayapi.SkipsForCooldown: "in cooldown",
}

// SkipCause puts a value of client.SiteExits.Causes into words that can follow "is".
func SkipCause(cause string) string { return cmp.Or(skipCauses[gatewayapi.SkipCause(cause)], cause) }

// SkippedProxies counts the proxies that a site cannot use by their causes, the commonest first.
func SkippedProxies(causes map[string]string) string {
	counts := map[string]int{}
	for _, cause := range causes {
		counts[cause]++
	}

	var clauses []string
	for _, cause := range slices.SortedFunc(maps.Keys(counts), func(a, b string) int {
		return cmp.Or(counts[b]-counts[a], cmp.Compare(a, b))
	}) {
		clauses = append(clauses, counted(counts[cause], "proxy is", "proxies are")+" "+SkipCause(cause))
	}
	return strings.Join(clauses, ", and ")
}
