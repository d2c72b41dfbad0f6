package embedded

import (
	"maps"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// noLearningSite names the Site that --no-learning adds for the hosts that no other Site governs.
const noLearningSite = "no-learning"

// sitesWithoutLearning returns copies of the Sites of objects that turn learning off for every
// host. listNamespace is that of the list.
func sitesWithoutLearning(objects *Objects, listNamespace string) (sites []*v1alpha1.Site) {
	uncovered := map[string]bool{listNamespace: true}
	for _, p := range objects.Proxies {
		uncovered[p.Namespace] = true
	}

	for _, s := range objects.Sites {
		s = s.DeepCopy()
		if s.Spec.HostsWithHeader == nil { // such a Site can have no other field
			s.Spec.Learning = v1alpha1.LearningDisabled
		}
		if slices.Contains(s.Spec.Hosts, site.AnyHost) {
			delete(uncovered, s.Namespace)
		}
		sites = append(sites, s)
	}

	for _, namespace := range slices.Sorted(maps.Keys(uncovered)) {
		sites = append(sites, &v1alpha1.Site{
			Namespace: namespace, Name: noLearningSite,
			Spec: v1alpha1.SiteSpec{
				Hosts:    []v1alpha1.SiteHost{site.AnyHost},
				Learning: v1alpha1.LearningDisabled,
			},
		})
	}
	return sites
}
