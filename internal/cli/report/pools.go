package report

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/objects"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/attention"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// PoolHeader names the columns of PoolRow.
const PoolHeader = "NAME READY SIZE PROVIDER STATE ROLLOUT ROTATION AGE"

// PoolRow returns the row function of a table of pools.
func PoolRow(in *factory.Installation) func(v1alpha1.ProxyPool) []any {
	return func(p v1alpha1.ProxyPool) []any { return poolCells(in, p) }
}

func poolCells(in *factory.Installation, p v1alpha1.ProxyPool) []any {
	reason := func(kind string) string {
		if c := meta.FindStatusCondition(p.Status.Conditions, kind); c != nil {
			return c.Reason
		}
		return ""
	}
	size, state := "fixed", reason(v1alpha1.ConditionReady)
	if s := p.Spec.Autoscaling; s != nil {
		size = fmt.Sprintf("%d..%d", s.MinReplicas, s.MaxReplicas)
	}
	if p.DeletionTimestamp != nil {
		state = "Deleting"
	}

	return []any{
		in.DisplayName(p.Namespace, p.Name),
		fmt.Sprintf("%d/%d", p.Status.ReadyReplicas, p.Status.DesiredReplicas),
		size, p.Spec.Template.Spec.Provider,
		state, reason(v1alpha1.ConditionUpToDate), reason(v1alpha1.ConditionRotationBlocked),
		duration.HumanDuration(time.Since(p.CreationTimestamp.Time)),
	}
}

// ObjectProblems returns the pools, and what is wrong with providers and pools. It leaves out what the
// user may not read. With onlyPool, it leaves out the other pools and the providers that only they use.
func ObjectProblems(ctx context.Context, in *factory.Installation, onlyPool string) ([]v1alpha1.ProxyPool, []string) {
	var found clusterObjects
	failure := found.readFromKubernetes(ctx, in)
	if onlyPool != "" {
		found.keepOnly(onlyPool)
	}
	return found.pools, textsOf(append(failure, found.problems(in, nil)...))
}

// problems says what is wrong with the providers and the pools. It takes the number of proxies by
// provider, and names the providers that are missing.
func (o *clusterObjects) problems(in *factory.Installation, used map[string]int) (problems []attention.Item) {
	said := map[string]bool{} // Every provider repeats an error that concerns the whole file.
	for _, p := range o.providers {
		delete(used, p.Name)
		for _, c := range p.Status.Conditions {
			if c.Status == metav1.ConditionFalse && !said[c.Message] {
				said[c.Message] = c.Type == v1alpha1.ConditionConfigurationAccepted
				problems = append(problems, aboutProvider(p.Name, ": "+c.Message))
			}
		}
	}

	for _, name := range slices.Sorted(maps.Keys(used)) {
		if name != "" && len(o.providers) > 0 {
			problems = append(problems, aboutProvider(name,
				" is not in the providers file, but has "+output.Counted(used[name], "proxy", "proxies")+
					"; add it again, or their instances cannot be deleted"))
		}
	}
	return slices.Concat(problems, poolProblems(o.pools, in.DisplayName), providerWarnings(o.providers))
}

// aboutProvider returns the item whose text is the provider's name followed by rest.
func aboutProvider(name, rest string) attention.Item {
	text := "provider " + name + rest
	return aboutObject(attention.Provider, name, subjectOf(text), text)
}

// poolProblems says what holds each pool back.
func poolProblems(
	pools []v1alpha1.ProxyPool, displayName func(namespace, name string) string,
) (problems []attention.Item) {
	for _, p := range pools {
		if problem := objects.PoolProblem(&p); problem != "" {
			text := "pool " + displayName(p.Namespace, p.Name) + ": " + problem
			problems = append(problems, aboutObject(attention.Pool, p.Namespace+"/"+p.Name, subjectOf(text), text))
		}
	}
	return problems
}

// unownedProxies has an item for each pool whose label is on Proxies without an owner. They hold no
// pool back, but may cost money.
func unownedProxies(
	pools []v1alpha1.ProxyPool, displayName func(namespace, name string) string,
) (items []attention.Item) {
	for _, p := range pools {
		if c := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionUnownedProxies); c != nil &&
			c.Status == metav1.ConditionTrue {
			name := "pool " + displayName(p.Namespace, p.Name)
			items = append(items, minor(aboutObject(attention.Pool, p.Namespace+"/"+p.Name,
				"the unowned Proxies of the "+name, name+": "+c.Message)))
		}
	}
	return items
}

// providerWarnings returns the first warning of each provider.
func providerWarnings(providers []v1alpha1.ProviderHealth) (warnings []attention.Item) {
	for _, p := range providers {
		for _, target := range p.Status.Targets {
			if text, ok := strings.CutPrefix(target.Message, provider.WarningPrefix); ok {
				warnings = append(warnings, minor(aboutProvider(p.Name, ": "+text)))
				break
			}
		}
	}
	return warnings
}
