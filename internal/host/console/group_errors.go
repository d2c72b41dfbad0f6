package console

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// Errors says how the proxies of the group fail their probes or their requests. It is empty if none does.
func (g *groupRow) Errors(v *view) string {
	members := map[string]bool{}
	var unhealthy int
	var example string
	for _, p := range g.proxies {
		members[p.Name] = true
		if p.Failure != "" && stateOf(p) == stateUnhealthy {
			unhealthy++
			example = p.Failure
		}
	}

	var lines []string
	switch {
	case g.Exhausted != "", unhealthy == 1 && g.Members == 1:
		lines = append(lines, cmp.Or(g.Exhausted, example))
	case unhealthy > 0:
		lines = append(lines, fmt.Sprintf("health checks fail for %d of %d proxies, one like this: %s", unhealthy, g.Members, example))
	}

	failing := slices.DeleteFunc(slices.Clone(peek(v, v.c.feeds.proxyFindings).value), func(f client.ProxyFinding) bool {
		return f.Failures == 0 || f.Namespace != g.Namespace || !members[f.Name]
	})
	return strings.Join(append(lines, diagnosis.Proxies(failing, withoutNamespace)...), "; ")
}
