package server

import (
	"cmp"
	"regexp"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

// platformName matches the name of a hosting platform whose hosts share one rate limit. That is the
// name of a Site or of a built-in platform.
var platformName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9.-]{0,252}$`)

type platformID struct{ namespace, name string }

// platformExamples maps each hosting platform, whose hosts share one rate limit, to the single host
// under which everything about the platform is shown. Each gateway names its own example host, so
// one of them must be chosen.
type platformExamples map[platformID]string

// examplesOf chooses the host under which each hosting platform is shown. It takes the hosts from
// the gateways' findings for principal, or for all principals if principal is empty.
func examplesOf(reports []reportedFindings, principal string) platformExamples {
	examples := platformExamples{}
	for _, r := range reports {
		for _, f := range r.findings {
			if f.Platform != "" && isOwn(principal, f.Principal) {
				id := platformID{f.Namespace, f.Platform}
				examples[id] = min(cmp.Or(examples[id], f.Host), f.Host)
			}
		}
	}
	return examples
}

// ownHost is a host in the crawl of one principal.
type ownHost struct{ principal, host string }

// replacements maps each host that one gateway has named as the example of a hosting platform to
// the single host under which that platform is shown.
func (e platformExamples) replacements(findings []gatewayapi.Finding) map[ownHost]string {
	hosts := map[ownHost]string{}
	for _, f := range findings {
		if f.Platform != "" {
			hosts[ownHost{f.Principal, f.Host}] = e[platformID{f.Namespace, f.Platform}]
		}
	}
	return hosts
}

// isOwn reports whether the principal viewer may see what belongs to the principal owner. viewer is
// empty for an observer, who may see everything.
func isOwn(viewer, owner string) bool { return viewer == "" || viewer == owner }
