package console

import (
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

type providerRow struct {
	*v1alpha1.ProviderHealth
	Proxies int
}

// State is the reason of the Ready condition.
func (p providerRow) State() badge {
	switch ready := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionReady); {
	case ready == nil:
		return badge{"Not checked", "idle"}
	case ready.Status == metav1.ConditionTrue:
		return badge{"Ready", "ok"}
	case ready.Status == metav1.ConditionFalse:
		return badge{ready.Reason, "bad"}
	default:
		return badge{ready.Reason, "idle"}
	}
}

// Problems are the conditions that are False.
func (p providerRow) Problems() []metav1.Condition {
	return slices.DeleteFunc(slices.Clone(p.Status.Conditions), func(c metav1.Condition) bool {
		return c.Status != metav1.ConditionFalse
	})
}

type backendRow struct {
	*v1alpha1.ProviderTarget
	Provider string
	// Checked is when the details, such as the free slots, were reported. It can be nil.
	Checked *metav1.Time
}

func providersPage(v *view) any {
	proxies := map[string]int{}
	for _, p := range peek(v, v.c.feeds.proxies).value {
		proxies[p.Provider]++
	}

	var rows []providerRow
	var failing, ready []backendRow
	providers, only := fromCluster(v, v.c.feeds.providers), v.Query.Get("provider")
	for i := range providers {
		p := &providers[i]
		rows = append(rows, providerRow{p, proxies[p.Name]})
		for j, target := range p.Status.Targets {
			switch row := (backendRow{&p.Status.Targets[j], p.Name, p.Status.CheckedTime}); {
			case only != "" && only != p.Name:
			case target.Ready:
				ready = append(ready, row)
			default:
				failing = append(failing, row)
			}
		}
	}

	return map[string]any{
		"Providers": pageOf(v, "page", rows, 25), "Backends": pageOf(v, "backends", append(failing, ready...), 10),
		"Vendors": pageOf(v, "vendors", vendorRows(peek(v, v.c.feeds.groups).value), 10),
		"Today":   today(v, client.UsageByGroup), "Standings": peek(v, v.c.feeds.standings).value,
	}
}
