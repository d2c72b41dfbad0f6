package server

import (
	"cmp"
	"regexp"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

// platformName matches the name of a Site or of a built-in platform.
var platformName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9.-]{0,252}$`)

type platformID struct{ namespace, name string }

// platformExamples has the one host under which everything about a platform is shown, although each gateway names its own.
type platformExamples map[platformID]string

// examplesOf takes the hosts from the findings of principal, or of all if it is empty.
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

// replacements returns the host that takes the place of each example of one gateway.
func (e platformExamples) replacements(findings []gatewayapi.Finding) map[ownHost]string {
	hosts := map[ownHost]string{}
	for _, f := range findings {
		if f.Platform != "" {
			hosts[ownHost{f.Principal, f.Host}] = e[platformID{f.Namespace, f.Platform}]
		}
	}
	return hosts
}

// isOwn reports whether viewer may see what belongs to owner. viewer is empty for an observer.
func isOwn(viewer, owner string) bool { return viewer == "" || viewer == owner }
