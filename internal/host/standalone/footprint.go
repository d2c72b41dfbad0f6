package standalone

import (
	"cmp"
	"os"
	"strings"
)

// The API server needs memory for the schema, the routes and the cache of every resource that it
// serves, even without objects. It rejects the name of a group or an admission plugin that it does
// not know, so these lists have only names that every supported version has.
var (
	servedGroups = []string{
		// The operator, epx and kubectl use these.
		"api", "apiextensions.k8s.io", "authentication.k8s.io",
		"authorization.k8s.io", "coordination.k8s.io", "events.k8s.io",
		// The API server itself does not become ready without these.
		"admissionregistration.k8s.io", "apiregistration.k8s.io",
		"discovery.k8s.io", "networking.k8s.io", "rbac.authorization.k8s.io",
	}
	// unservedResources belong to servedGroups, and have no effect without nodes and Kubernetes'
	// controllers.
	unservedResources = []string{
		"/v1/componentstatuses", "/v1/limitranges", "/v1/persistentvolumeclaims",
		"/v1/persistentvolumes", "/v1/podtemplates",
		"/v1/replicationcontrollers", "/v1/resourcequotas",
		"networking.k8s.io/v1/ingressclasses", "networking.k8s.io/v1/ingresses", "networking.k8s.io/v1/networkpolicies",
	}
	// uncachedResources have few objects and few readers. Secrets and this project's resources grow
	// with the fleet, and keep their caches.
	uncachedResources = []string{
		"configmaps", "endpoints", "namespaces", "nodes", "pods", "serviceaccounts", "services",
		"mutatingwebhookconfigurations.admissionregistration.k8s.io",
		"validatingwebhookconfigurations.admissionregistration.k8s.io",
		"customresourcedefinitions.apiextensions.k8s.io",
		"apiservices.apiregistration.k8s.io", "leases.coordination.k8s.io",
		"endpointslices.discovery.k8s.io", "ipaddresses.networking.k8s.io", "servicecidrs.networking.k8s.io",
		"clusterrolebindings.rbac.authorization.k8s.io", "clusterroles.rbac.authorization.k8s.io",
		"rolebindings.rbac.authorization.k8s.io", "roles.rbac.authorization.k8s.io",
	}
	// disabledAdmissionPlugins watch resources that are not served, which would keep the API server
	// from becoming ready.
	disabledAdmissionPlugins = []string{
		"DefaultIngressClass", "DefaultStorageClass", "LimitRanger",
		"PersistentVolumeClaimResize", "Priority", "ResourceQuota", "RuntimeClass",
	}
)

// footprintFlags returns the API server's flags that switch off what epx up has no use for.
func footprintFlags() []string {
	apis := []string{"api/all=false"}
	for _, group := range servedGroups {
		apis = append(apis, group+"/v1=true")
	}

	for _, resource := range unservedResources {
		apis = append(apis, resource+"=false")
	}
	return []string{
		"--runtime-config=" + strings.Join(apis, ","),
		"--watch-cache-sizes=" + strings.Join(uncachedResources, "#0,") + "#0",
		"--disable-admission-plugins=" + strings.Join(disabledAdmissionPlugins, ","),
	}
}

// controlPlaneEnvironment reduces the room for garbage, unless the user has set GOGC. That room
// grows with the fleet, whereas a GOMEMLIMIT would make a large fleet collect garbage continuously.
// Profiling is off, so nothing could read samples of allocations.
func controlPlaneEnvironment() []string {
	return []string{"GOGC=" + cmp.Or(os.Getenv("GOGC"), "35"), "GODEBUG=memprofilerate=0"}
}
