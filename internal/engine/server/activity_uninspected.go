package server

import (
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// unappliedSites returns the Sites of the row's host that have settings which cannot be applied to
// its uninspected traffic. A Site is considered if the host's traffic has used a proxy in the
// Site's namespace.
func unappliedSites(row *usage.ActivityRow, index *site.Index) (views []client.UnappliedSite) {
	if !row.Relayed && !row.Tunneled {
		return nil
	}

	var namespaces []string
	for _, use := range firstOf(row.Groups, maxRowGroups) {
		namespace, _, _ := strings.Cut(use.Group, "/")
		namespaces = append(namespaces, namespace)
	}

	slices.Sort(namespaces)
	for _, namespace := range slices.Compact(namespaces) {
		spec := index.Find(namespace, row.Key).Spec
		if spec == nil {
			continue
		}

		if fields := spec.NeedingInspection(row.Tunneled); len(fields) > 0 {
			views = append(views, client.UnappliedSite{
				Namespace:   namespace,
				Site:        spec.Name,
				Fields:      fields,
				Passthrough: spec.Passthrough,
			})
		}
	}
	return views
}
