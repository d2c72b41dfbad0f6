package kubernetes

import (
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

const (
	// Type is the provider type's name in the configuration.
	Type = "kubernetes"
	// DefaultImage is the container image that is used if neither the provider's configuration nor
	// the Proxy sets an image.
	DefaultImage = "ubuntu/squid:6.6-24.04_beta"

	// maxNetworks limits the length of each list of networks, because Squid's configuration is
	// passed in one environment variable, and Linux limits a variable to 128 KiB.
	maxNetworks = 256
	maxItems    = 64
)

// Config is the `kubernetes` block of a provider in the configuration file.
type Config struct {
	// Kubeconfig is the absolute path of a kubeconfig for the cluster that runs the Pods. By
	// default they run in the operator's cluster, where a Proxy owns a Pod in its own namespace.
	Kubeconfig string `json:"kubeconfig"`
	// Namespace is the namespace for all Pods. By default each Pod runs in its Proxy's namespace.
	Namespace string `json:"namespace"`
	// Namespaces limits where Pods may run when Namespace is empty, so that the operator needs Pod
	// permissions only there. Empty means all namespaces.
	Namespaces []string `json:"namespaces"`
	// Image is used when a Proxy sets no placement.image. It defaults to
	// ubuntu/squid:6.6-24.04_beta (DefaultImage).
	Image string `json:"image"`
	// Images maps the names allowed in placement.image to image references.
	Images map[string]string `json:"images"`
	// Resources applies when a Proxy sets no placement.machineType. The default requests 50m CPU
	// and 64Mi memory, with a memory limit of 256Mi.
	Resources *Resources `json:"resources"`
	// MachineTypes maps the names allowed in placement.machineType to resources.
	MachineTypes map[string]Resources `json:"machineTypes"`
	// NodeSelector, Tolerations and TopologySpreadConstraints control scheduling, in addition to
	// the Proxy's region and zone.
	NodeSelector              map[string]string   `json:"nodeSelector"`
	Tolerations               []corev1.Toleration `json:"tolerations"`
	TopologySpreadConstraints []Spread            `json:"topologySpreadConstraints"`
	// Annotations are added to every Pod, for example for a network plugin that assigns exit addresses.
	Annotations map[string]string `json:"annotations"`
	// RunAsUser is the user ID, group ID and fsGroup of the Pods. It defaults to 13.
	RunAsUser int32 `json:"runAsUser"`
	// OmitUserIDs leaves those three IDs to a cluster that assigns them, such as OpenShift. It
	// overrides RunAsUser.
	OmitUserIDs bool `json:"omitUserIDs"`
	// AllowClients lists the networks that clients may connect from. It is required for Proxies without
	// credentials and must include the gateway's Pods and the operator's Pod, which sends the probes.
	AllowClients []netip.Prefix `json:"allowClients"`
	// AllowDestinations lists networks that proxies may connect to although they are loopback,
	// private, link-local, otherwise special, or in ClusterCIDRs.
	AllowDestinations []netip.Prefix `json:"allowDestinations"`
	// ClusterCIDRs lists the cluster's public Pod, Service and node networks, which proxies then
	// block too. GKE's default Service range, 34.118.224.0/20, is blocked without being listed.
	ClusterCIDRs []netip.Prefix `json:"clusterCIDRs"`
}

// Resources holds the resource requests and limits of the proxy container.
type Resources struct {
	// Requests are the container's resource requests.
	Requests corev1.ResourceList `json:"requests"`
	// Limits are the container's resource limits.
	Limits corev1.ResourceList `json:"limits"`
}

// Spread is a topology spread constraint over the Pods of this installation.
type Spread struct {
	// TopologyKey is the node label to spread Pods over.
	TopologyKey string `json:"topologyKey"`
	// MaxSkew defaults to 1.
	MaxSkew int32 `json:"maxSkew"`
	// WhenUnsatisfiable defaults to ScheduleAnyway.
	WhenUnsatisfiable corev1.UnsatisfiableConstraintAction `json:"whenUnsatisfiable"`
}

func defaultResources() Resources {
	return Resources{
		Requests: corev1.ResourceList{
			corev1.ResourceCPU:    resource.MustParse("50m"),
			corev1.ResourceMemory: resource.MustParse("64Mi"),
		},
		Limits: corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("256Mi")},
	}
}

func decode(block provider.Block) (Config, error) {
	c := Config{Image: DefaultImage, RunAsUser: proxyUser}
	if err := block.Decode(&c); err != nil {
		return c, err
	}

	if c.Resources == nil {
		r := defaultResources()
		c.Resources = &r
	}

	for i := range c.TopologySpreadConstraints {
		s := &c.TopologySpreadConstraints[i]
		if s.MaxSkew == 0 {
			s.MaxSkew = 1
		}
		if s.WhenUnsatisfiable == "" {
			s.WhenUnsatisfiable = corev1.ScheduleAnyway
		}
	}

	for _, check := range []func(provider.Block, Config) error{
		checkScope, checkImages, checkUser, checkResources, checkScheduling, checkLists,
	} {
		if err := check(block, c); err != nil {
			return c, err
		}
	}
	return c, nil
}

func checkScope(block provider.Block, c Config) error {
	if c.Kubeconfig != "" && !filepath.IsAbs(c.Kubeconfig) {
		return block.Errorf("kubeconfig", "%q: want an absolute path", c.Kubeconfig)
	}
	if c.Namespace != "" && len(c.Namespaces) > 0 {
		return block.Errorf("namespaces", "cannot be combined with namespace %q; remove one of the two", c.Namespace)
	}
	if c.Namespace != "" && len(validation.IsDNS1123Label(c.Namespace)) > 0 {
		return block.Errorf("namespace", "%q is not a namespace", c.Namespace)
	}
	if len(c.Namespaces) > maxItems {
		return block.Errorf("namespaces", "%d entries, at most %d are allowed; leave it empty for all namespaces",
			len(c.Namespaces), maxItems)
	}

	for i, ns := range c.Namespaces {
		key := fmt.Sprintf("namespaces[%d]", i)
		if len(validation.IsDNS1123Label(ns)) > 0 {
			return block.Errorf(key, "%q is not a namespace", ns)
		}
		if slices.Contains(c.Namespaces[:i], ns) {
			return block.Errorf(key, "%q is repeated", ns)
		}
	}
	return nil
}

func checkLists(block provider.Block, c Config) error {
	for key, list := range map[string][]netip.Prefix{
		"allowClients": c.AllowClients, "allowDestinations": c.AllowDestinations, "clusterCIDRs": c.ClusterCIDRs,
	} {
		if len(list) > maxNetworks {
			return block.Errorf(key, "%d entries, at most %d are allowed", len(list), maxNetworks)
		}
		for i, n := range list {
			if err := canonical(n); err != nil {
				return block.Errorf(fmt.Sprintf("%s[%d]", key, i), "%v", err)
			}
		}
	}

	// For compatibility, reject only networks that cover all addresses, as earlier releases did.
	// Check merely warns about other networks that provider.CheckClients finds too wide.
	for _, all := range provider.MergeNetworks(c.AllowClients) {
		if all.Bits() == 0 {
			return block.Errorf("allowClients", "together the networks cover %s, which allows every client", all)
		}
	}
	return nil
}

// canonical rejects an empty prefix and notations that are easy to misread: IPv4-mapped IPv6, and a
// prefix with host bits set.
func canonical(n netip.Prefix) error {
	switch {
	case !n.IsValid():
		return fmt.Errorf("empty; want a network such as 10.0.0.0/8")
	case n.Addr().Is4In6():
		return fmt.Errorf("%q: write an IPv4 network in IPv4 notation", n)
	case n != n.Masked():
		return fmt.Errorf("%q has host bits set; did you mean %q?", n, n.Masked())
	}
	return nil
}
