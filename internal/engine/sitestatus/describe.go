package sitestatus

import (
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site/siteobject"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
)

// TrustedSpec converts a Site whose author is allowed to skip TLS verification. It returns the
// spec, and a message for each part of the Site that still has no effect.
func TrustedSpec(s *v1alpha1.Site) (spec *site.Spec, messages []string) {
	spec = siteobject.Spec(s)
	var omissions []Omission
	spec.UnverifiedHosts, omissions = UnverifiedHosts(s, true)
	for _, o := range omissions {
		messages = append(messages, o.message)
	}
	return spec, messages
}

// Describe returns the Site object for each of specs, with its current status. index must contain
// the specs.
func Describe(
	specs []*site.Spec,
	index *site.Index,
	paced map[types.NamespacedName]usage.Pacing,
	now time.Time,
) []v1alpha1.Site {
	all := make([]v1alpha1.Site, len(specs))
	for i, spec := range specs {
		all[i] = siteobject.Object(spec)
		all[i].Status = Decide(Site{Spec: spec}, index, paced, now)
	}
	return all
}
