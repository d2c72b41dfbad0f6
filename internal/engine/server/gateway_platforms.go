package server

import (
	"cmp"
	"regexp"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

// platformName matches the name of a Site or of a built-in platform.
var platformName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9.-]{0,252}$`)

type platformID struct{ namespace, name string }

// platformExamples maps each platform to the single host under which everything about the platform
// is shown. Each gateway names its own example host, so one of them must be chosen.
type platformExamples map[platformID]string

// examplesOf chooses the example host of each platform from the findings of principal, or of all
// principals if it is empty.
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

// replacements maps each example host in one gateway's findings to the host that was chosen for the
// same platform.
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
