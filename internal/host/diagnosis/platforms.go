package diagnosis

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func isAboutPlatform(f client.SiteFinding) bool { return f.Platform != "" }

// platform returns the name of the platform for which the host stands, or "".
func (d describer) platform() string {
	if i := slices.IndexFunc(d.row.Findings, isAboutPlatform); i >= 0 {
		return d.row.Findings[i].Platform
	}
	return ""
}

// platformClauses puts the findings about platforms into words. Each clause has its own subject.
func (d describer) platformClauses() (clauses []clause) {
	for _, f := range d.row.Findings {
		if isAboutPlatform(f) {
			c := d.conclusion(f)
			c.claim = fmt.Sprintf("%s (%s) %s", f.Platform, hostsSuchAs(f), c.claim)
			clauses = append(clauses, c)
		}
	}
	return clauses
}

func hostsSuchAs(f client.SiteFinding) string {
	return counted(max(f.Hosts, 1), "host", "hosts") + ", such as " + f.Target
}

// SharedLimit is a finding which says that the hosts with some header field may be a platform.
type SharedLimit client.SiteFinding

// SharedLimits returns those among findings.
func SharedLimits(findings []client.SiteFinding) (limits []SharedLimit) {
	for _, f := range findings {
		if f.Conclusion == string(gatewayapi.SharedLimit) && gatewayapi.IsHeaderText(f.Header) {
			limits = append(limits, SharedLimit(f))
		}
	}
	return limits
}

// Sentence has no full stop.
func (l SharedLimit) Sentence() string {
	f := client.SiteFinding(l)
	return hostsSuchAs(f) + ", " + ownLine(f)
}

var notInLabel = regexp.MustCompile(`[^a-z0-9]+`)

// Remedy creates a Site that makes the hosts a platform. The prefix keeps its name apart from those
// of the user's other Sites.
func (l SharedLimit) Remedy(in Installation) Remedy {
	name := "platform-" + strings.Trim(notInLabel.ReplaceAllString(strings.ToLower(l.Header), "-"), "-")
	const condition = "Their pages have a common header field. To give such hosts one rate and one cooldown, "
	return in.createSite(condition, l.Namespace, name, "--hosts-with-header "+quoted(l.Header))
}
