package kubernetes

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const resourceQuotas = "resourcequotas"

// maxQuotas limits how many namespaces' quotas a health check reports, because a provider may cover
// many namespaces.
const maxQuotas = 16

// headroom adds to details how many more Pods the ResourceQuotas allow in each namespace. Of many
// namespaces, it reports only the maxQuotas with the least room. Errors are ignored, because the
// permission to read quotas is optional.
func (p *Provider) headroom(ctx context.Context, details map[string]string) {
	left := map[string]int64{}
	for _, namespace := range p.scopes() {
		list := &corev1.ResourceQuotaList{}
		if err := p.api.list(ctx, resourceQuotas, namespace, metav1.ListOptions{Limit: p.pageSize}, list); err != nil {
			continue
		}

		for i := range list.Items {
			q := &list.Items[i]
			if len(q.Spec.Scopes) > 0 || q.Spec.ScopeSelector != nil {
				continue // A scoped quota applies only to some Pods, perhaps not to proxy Pods.
			}
			n, bounded := podsLeft(&q.Status)
			if before, ok := left[q.Namespace]; bounded && (!ok || n < before) {
				left[q.Namespace] = n
			}
		}
	}

	scarce := slices.SortedFunc(maps.Keys(left), func(a, b string) int {
		return cmp.Or(cmp.Compare(left[a], left[b]), cmp.Compare(a, b))
	})
	for _, namespace := range scarce[:min(len(scarce), maxQuotas)] {
		details["quota/"+namespace] = fmt.Sprintf("%d Pods left", left[namespace])
	}
}

// podsLeft returns how many more Pods the quota's Pod count allows. bounded is false if the quota
// does not limit the count. Limits on other resources are ignored, because their effect depends on
// each Pod's requests.
func podsLeft(s *corev1.ResourceQuotaStatus) (n int64, bounded bool) {
	for _, name := range []corev1.ResourceName{corev1.ResourcePods, "count/pods"} {
		hard, ok := s.Hard[name]
		if !ok {
			continue
		}
		used := s.Used[name]
		if free := max(0, hard.Value()-used.Value()); !bounded || free < n {
			n, bounded = free, true
		}
	}
	return n, bounded
}
