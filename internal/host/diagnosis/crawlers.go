package diagnosis

import (
	"fmt"
	"iter"
	"math"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// NeverServed returns one line for all hosts that broad crawls have given up, or "" if findings has
// none.
func NeverServed(findings []client.SiteFinding) string {
	var hosts int
	var example string
	for _, f := range findings {
		if f.Conclusion == string(gatewayapi.NeverServed) {
			hosts += max(f.Hosts, 1)
			example = f.Target
		}
	}

	switch hosts {
	case 0:
		return ""
	case 1:
		return example + " has served no page, so the gateway gave up on it after a few tries"
	}
	return fmt.Sprintf("%d hosts, such as %s, have served no page, so the gateway gave up on them after a few tries",
		hosts, example)
}

// HopelessHosts returns the hosts of a broad crawl that have had few requests and served no page.
// It needs only the usage by target, because the usage outlasts the crawl and its finding.
func HopelessHosts(byTarget iter.Seq[client.Usage]) map[string]bool {
	const manyHosts, fewRequests = 20, 50
	hopeless := map[string]bool{}
	serving := 0
	for u := range byTarget {
		switch {
		case u.Results.OK > 0:
			serving++
		case u.Connections <= fewRequests:
			hopeless[u.Key] = true
		}
	}

	if serving < manyHosts {
		return nil
	}
	return hopeless
}

func clientsLeave(_ describer, f client.SiteFinding) clause {
	text := "has a queue that outlasts the clients' timeout"
	if f.TimeoutSeconds > 0 {
		text += fmt.Sprintf(" of about %.0f s", max(f.TimeoutSeconds, 1))
	}

	var remedies []string
	if f.EnoughTimeoutSeconds > 0 {
		remedies = append(remedies, fmt.Sprintf("raise the timeout to %.0f s", math.Ceil(f.EnoughTimeoutSeconds)))
	}
	if f.EnoughConnections > 0 {
		remedies = append(remedies, "use at most "+counted(f.EnoughConnections, "connection", "connections"))
	}
	if len(remedies) == 0 {
		return clause{claim: text + ", so raise the timeout or use fewer connections"}
	}
	return clause{claim: text + ", so " + strings.Join(remedies, " or ")}
}
