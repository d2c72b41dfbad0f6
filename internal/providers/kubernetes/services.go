package kubernetes

import (
	"context"
	"fmt"
	"net/netip"
	"net/url"
	"os"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const services = "services"

// clusterNetworks returns the configured networks of the cluster and GKE's default Service range.
// That range is public address space, which every GKE cluster reuses for its own Services.
func clusterNetworks(configured []netip.Prefix) []netip.Prefix {
	return append(prefixes("34.118.224.0/20"), configured...)
}

// servicesWarning returns a warning if new Pods could connect to the kubernetes Service, which
// stands for the cluster's whole Service range. It is empty if the address is blocked or unknown.
func (p *Provider) servicesWarning(ctx context.Context) string {
	for _, address := range p.api.serviceAddresses(ctx) {
		if !slices.ContainsFunc(p.squid.refused, func(s span) bool { return s.contains(address) }) {
			return fmt.Sprintf("proxies can connect to the kubernetes Service at %s, and probably to other Services; "+
				"list the Service range in clusterCIDRs and keep it out of allowDestinations", address)
		}
	}
	return ""
}

// serviceAddresses returns the cluster IPs of the Service default/kubernetes, or nil if they cannot be
// determined. In the operator's own cluster, the kubelet supplies the address in
// KUBERNETES_SERVICE_HOST. For another cluster the Service is read, which needs an optional permission.
func (a *api) serviceAddresses(ctx context.Context) (out []netip.Addr) {
	if server, err := url.Parse(a.server); err == nil && server.Hostname() == os.Getenv("KUBERNETES_SERVICE_HOST") {
		if address, err := netip.ParseAddr(server.Hostname()); err == nil {
			return []netip.Addr{address}
		}
	}

	at := place{metav1.NamespaceDefault, "kubernetes"}
	// Check the permission first, so that health checks do not fill the cluster's audit log with
	// denied requests.
	if may, err := a.may(ctx, verbGet, services, at); err != nil || !may {
		return nil
	}

	service := &corev1.Service{}
	if err := a.get(ctx, services, at, service); err != nil {
		return nil
	}

	for _, text := range service.Spec.ClusterIPs {
		if address, err := netip.ParseAddr(text); err == nil {
			out = append(out, address)
		}
	}
	return out
}
