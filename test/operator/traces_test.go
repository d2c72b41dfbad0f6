package operator

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// clientTraceparent is the header that an API client with its own trace sends.
const (
	clientSpan        = "00f067aa0ba902b7"
	clientTraceparent = "00-4bf92f3577b34da6a3ce929d0e0e4736-" + clientSpan + "-01"
)

// checkTraces checks every span of the scenario against the rules, and that each step of the
// scenario has produced its spans.
func (x *secretsWorld) checkTraces() {
	all := treeOf(x.spans.Spans(), map[string]string{
		x.named("cloud"): "gcp", x.named("spare"): "gcp", x.named("quoting"): "gcp", x.named("denied"): "gcp", x.named("broken"): "gcp", x.named("refusing"): "gcp",
		x.named("pods"): "kubernetes", x.named("hypervisors"): "kvm",
	})
	all.checkAll(x.T)

	there, collected := map[string]bool{}, map[string]bool{}
	for _, s := range all.all {
		path, entry := all.path(s), strings.TrimPrefix(all.entry(s), x.ns+"-")
		result := cmp.Or(value(s, "provider.result"), value(s, "error.type"), codeOf(s))
		there[path], there[path+" "+result], there[path+" "+result+" "+entry] = true, true, true
		if path == "gc.sweep > provider.delete[gcp]" {
			collected[value(s, "provider.id")] = true
		}
		if resource := fmt.Sprint(s.Resource); !strings.Contains(resource, "egress-proxies-operator") || !strings.Contains(resource, "deployment.environment.name") {
			x.Fatalf("the resource is %s", resource)
		}
		if links := s.GetLinks(); (len(links) > 0) != (s.GetName() == "kvm.download") ||
			len(links) > 0 && all.byID[string(links[0].GetSpanId())].GetName() != "provider.plan" {
			x.Errorf("%s has the links %v; only a download has one, to the plan that began it", path, links)
		}
	}

	if len(collected) != 1 {
		x.Errorf("the garbage collector deleted %v, want the one orphan", collected)
	}

	const managed, deletion = "Reconcile Proxy > reconcile.managed > ", "Reconcile Proxy > reconcile.delete > "
	const replace = managed + "reconcile.replaceInstance > "
	for _, want := range []string{
		managed + "provider.create[gcp] ok cloud", managed + "provider.create[gcp] > HTTP POST", managed + "provider.get[gcp] ok", managed + "provider.get[gcp] > HTTP GET",
		managed + "provider.get[gcp] not_found", managed + "HTTP PATCH", managed + "status.patch > HTTP PATCH", "Reconcile Proxy > status.patch > HTTP PATCH",
		replace + "provider.delete[gcp] ok", replace + "provider.delete[gcp] > HTTP DELETE", replace + "status.patch > HTTP PATCH",
		deletion + "provider.delete[gcp] ok", deletion + "provider.get[gcp] not_found", deletion + "HTTP PATCH",
		"gc.sweep > provider.list[gcp] ok", "gc.sweep > provider.delete[gcp] > HTTP DELETE", "gc.sweep > HTTP GET",
		"provider.list[gcp] ok", "provider.list[gcp] > HTTP GET", "providerhealth.check[gcp] Unset", "health.probe Unset",

		managed + "provider.create[gcp] permanent quoting", managed + "provider.create[gcp] > HTTP POST 400 quoting", "provider.list[gcp] denied denied",
		"provider.list[gcp] transient broken", "provider.list[gcp] > HTTP GET 503 broken", "providerhealth.check[gcp] Error broken",
		"provider.list[gcp] transient refusing", "provider.list[gcp] > HTTP GET net.dial refusing", "providerhealth.check[kubernetes] > HTTP GET 401 pods",
		managed + "provider.plan[kvm] transient", "kvm.download > HTTP GET 403", "provider.list[kvm] > kvm.ConnectListAllDomains Unset", "providerhealth.check[kvm] Error",

		"client > POST /v1/leases", "client > GET /v1/proxies", "client > GET /v1/proxies/{namespace}/{name}", "client > GET /v1/leases/{id}",
		"client > POST /v1/leases/{id}/renew", "client > POST /v1/leases/{id}/report", "client > DELETE /v1/leases/{id}", "GET /v1/proxies", "GET /v1/leases/{id}",
	} {
		if !there[want] {
			x.Errorf("there is no span %q", want)
		}
	}

	if x.Failed() {
		x.Log(strings.Join(slices.Sorted(maps.Keys(there)), "\n"))
	}
}
