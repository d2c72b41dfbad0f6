package site

import (
	"context"
	"fmt"
	"slices"
	"strings"

	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site/siteobject"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/change"
)

// overridden warns of each host that the new Site s takes from one with a protection that s lacks.
// Only one Site governs a host.
func overridden(ctx context.Context, c change.Lister, s *v1alpha1.Site) (warnings []string) {
	var all v1alpha1.SiteList
	if c.List(ctx, &all, kube.InNamespace(s.Namespace)) != nil { // the user may only be allowed to create
		return nil
	}

	var others []*site.Spec
	for i := range all.Items {
		if all.Items[i].Name != s.Name {
			others = append(others, siteobject.Spec(&all.Items[i]))
		}
	}

	own := siteobject.Spec(s)
	before, after := site.NewIndex(others), site.NewIndex(append(slices.Clone(others), own))
	for _, host := range own.Hosts {
		old := before.Find(s.Namespace, host).Spec
		if old == nil || after.Find(s.Namespace, host).Spec != own {
			continue
		}
		if lost := lostProtections(old, own); len(lost) > 0 {
			warnings = append(warnings, fmt.Sprintf("the site %s no longer governs %s, which loses its %s",
				output.Printable(old.Name, ""), output.Printable(host, ""), strings.Join(lost, " and ")))
		}
	}
	return warnings
}

func lostProtections(old, next *site.Spec) (fields []string) {
	if old.Robots != "" && next.Robots == "" {
		fields = append(fields, "robots")
	}
	if slices.ContainsFunc(old.Refuse, func(kind site.Resource) bool { return !next.Refuses(kind) }) {
		fields = append(fields, "refuse")
	}
	if old.RateLimit != (site.RateLimit{}) && next.RateLimit == (site.RateLimit{}) {
		fields = append(fields, "rateLimit")
	}
	if old.BarredTiers != 0 && next.BarredTiers == 0 {
		fields = append(fields, "maxTier")
	}
	if len(old.Expect) > 0 && len(next.Expect) == 0 {
		fields = append(fields, "expect")
	}
	if old.Streaming && !next.Streaming {
		fields = append(fields, "streaming")
	}
	return fields
}
