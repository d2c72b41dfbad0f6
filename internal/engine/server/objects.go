package server

import (
	"cmp"
	"encoding/json"
	"net/http"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// Objects converts Sites and Budgets into their Kubernetes resources, with their current status.
// Its methods must not block.
type Objects interface {
	DescribeSites([]*site.Spec) []v1alpha1.Site
	DescribeBudget(*budget.Spec) v1alpha1.Budget
}

func viewObject(o *metav1.ObjectMeta, spec, status any) *client.Object {
	v := &client.Object{Namespace: o.Namespace, Name: o.Name, CreatedAt: o.CreationTimestamp.UTC()}
	v.Spec, _ = json.Marshal(spec)     //nolint:errchkjson // the resource types always encode
	v.Status, _ = json.Marshal(status) //nolint:errchkjson // as above
	return v
}

// listSites lists the Sites of the namespaces in which the principal sees a proxy. Only an observer
// gets the pacing queues, because they include the requests of all principals.
func (s *publicAPI) listSites(x *exchange, r *http.Request) {
	visible := s.namespacesOf(&x.principal)
	specs := slices.DeleteFunc(slices.Clone(s.o.Sites.Index().Specs()), func(spec *site.Spec) bool {
		return !visible(spec.Namespace)
	})
	page, next, failure := pageByName(r.URL.RawQuery, specs, func(spec *site.Spec) types.NamespacedName {
		return types.NamespacedName{Namespace: spec.Namespace, Name: spec.Name}
	})
	if failure != nil {
		x.fail(failure)
		return
	}

	var sites []v1alpha1.Site
	if s.o.Objects != nil {
		sites = s.o.Objects.DescribeSites(page)
	}
	s.lists.write(x, r, "sites", len(sites), func(i int) any {
		found := sites[i]
		if !x.principal.Observer {
			found.Status.Pacing = nil
		}
		return viewObject(&found.ObjectMeta, found.Spec, found.Status)
	}, next)
}

// listBudgets lists all Budgets to an observer. Any other principal gets the Budgets that limit it,
// without the names of other principals or of proxies.
func (s *publicAPI) listBudgets(x *exchange, r *http.Request) {
	var specs []*budget.Spec
	if set := s.o.Budgets.Budgets(); set != nil && s.o.Objects != nil {
		visible := s.namespacesOf(&x.principal)
		specs = slices.DeleteFunc(slices.Clone(set.All), func(spec *budget.Spec) bool {
			return !visible(spec.Namespace) || !x.principal.Observer && !s.limits(spec, &x.principal)
		})
	}

	page, next, failure := pageByName(r.URL.RawQuery, specs, func(spec *budget.Spec) types.NamespacedName {
		return types.NamespacedName{Namespace: spec.Namespace, Name: spec.Name}
	})
	if failure != nil {
		x.fail(failure)
		return
	}

	s.lists.write(x, r, "budgets", len(page), func(i int) any {
		found := s.o.Objects.DescribeBudget(page[i])
		if !x.principal.Observer {
			meta.RemoveStatusCondition(&found.Status.Conditions, v1alpha1.BudgetConditionEffective)
			// The Stalled condition repeats what the Effective condition says, so it is hidden too.
			meta.RemoveStatusCondition(&found.Status.Conditions, v1alpha1.ConditionStalled)
			found.Spec.Principals = slices.DeleteFunc(slices.Clone(found.Spec.Principals), func(name string) bool {
				return name != x.principal.Name
			})
		}
		return viewObject(&found.ObjectMeta, found.Spec, found.Status)
	}, next)
}

// limits reports whether a Budget applies to the principal on a proxy that it sees.
func (s *publicAPI) limits(spec *budget.Spec, principal *Principal) bool {
	return spec.Binds(principal.Name) &&
		slices.ContainsFunc(s.o.Fleet.Select(spec.Namespace, spec.Selector), func(p *fleet.Proxy) bool {
			return principal.sees(p) && spec.Covers(p.Key.Namespace, p.Attributes)
		})
}

// namespacesOf returns a function that reports whether the principal may see the objects of a
// namespace. Unlike other principals, an observer need not see a proxy in that namespace.
func (s *publicAPI) namespacesOf(principal *Principal) func(namespace string) bool {
	if principal.Observer {
		return func(namespace string) bool {
			return len(principal.Namespaces) == 0 || slices.Contains(principal.Namespaces, namespace)
		}
	}
	visible := namespacesWith(s.o.Fleet, principal.sees)
	return func(namespace string) bool { return visible[namespace] }
}

// pageByName sorts all by namespace and name. It returns the page that the query asks for, and the
// continue token for the next page.
func pageByName[T any](
	query string, all []T, keyOf func(T) types.NamespacedName,
) (page []T, next string, failure *apiError) {
	params, failure := parameters(query, "", "limit", "continue")
	if failure != nil {
		return nil, "", failure
	}

	limit, failure := pageLimit(params)
	if failure != nil {
		return nil, "", failure
	}

	order := func(a, b types.NamespacedName) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
	}
	if token, given := params["continue"]; given {
		after, failure := parseContinue(token)
		if failure != nil {
			return nil, "", failure
		}
		all = slices.DeleteFunc(all, func(entry T) bool { return order(keyOf(entry), *after) <= 0 })
	}

	slices.SortFunc(all, func(a, b T) int { return order(keyOf(a), keyOf(b)) })
	if len(all) > limit {
		return all[:limit], continueAfter(keyOf(all[limit-1]).String()), nil
	}
	return all, "", nil
}
