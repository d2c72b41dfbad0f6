package requests

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/report"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// siteNotes adds what the list of requests cannot show: the gateway's conclusions, its control
// requests, and the requests that still wait.
type siteNotes struct {
	w io.Writer
	// site is the value of --site.
	site         string
	installation diagnosis.Installation
	read         func(context.Context) (report.TroubledSites, error)
	problems     func(context.Context) (report.Headlines, error)
}

// write describes the sites of the requests, and those whose crawl has stalled. The notes are
// optional, so it ignores errors.
func (n siteNotes) write(ctx context.Context, requests []client.RecentRequest) {
	sites, _ := n.read(ctx)
	selected, _ := client.CanonicalTarget(n.site)
	sites = slices.DeleteFunc(sites, func(s diagnosis.Site) bool {
		if n.site != "" {
			return !policy.Target{Host: s.Host}.CoveredBy(selected) || !s.Stalled && len(requests) == 0
		}
		return !s.Stalled && !slices.ContainsFunc(requests, func(r client.RecentRequest) bool {
			return r.Host == s.Host
		})
	})
	sites.Write(n.w, n.installation)
	if len(sites.Problems()) == 0 {
		return
	}

	notes, _ := n.problems(ctx)
	for _, problem := range notes.Problems {
		fmt.Fprintln(n.w, "!", output.Printable(problem, ""))
	}
}
