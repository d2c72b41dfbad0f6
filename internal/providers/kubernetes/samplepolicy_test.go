package kubernetes_test

import (
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/yaml"
)

func TestSamplePolicy_AllowsOnlyDNSInsideTheCluster(t *testing.T) {
	data, err := os.ReadFile("../../../config/samples/proxy_kubernetes.yaml")
	must(t0(t), err)
	documents := strings.Split(string(data), "\n---\n")
	var policy networkingv1.NetworkPolicy
	must(t0(t), yaml.UnmarshalStrict([]byte(documents[len(documents)-1]), &policy))

	for _, tc := range []struct {
		// to is an address, or the k8s-app label of a Pod.
		to        string
		dns, rest bool
	}{
		{"kube-dns", true, false},
		{"node-local-dns", true, false},
		{"169.254.20.10", true, false},
		{"169.254.169.254", true, false},
		{"169.254.20.11", false, false},
		{"34.118.224.1", false, false},
		{"another-app", false, false},
		{"34.118.240.1", true, true},
	} {
		for _, protocol := range []corev1.Protocol{corev1.ProtocolUDP, corev1.ProtocolTCP} {
			for port, want := range map[int]bool{53: tc.dns, 80: tc.rest, 443: tc.rest, 988: tc.rest} {
				got := slices.ContainsFunc(policy.Spec.Egress, func(rule networkingv1.NetworkPolicyEgressRule) bool {
					return slices.ContainsFunc(rule.To, func(peer networkingv1.NetworkPolicyPeer) bool {
						return selects(t, peer, tc.to)
					}) &&
						(len(rule.Ports) == 0 ||
							slices.ContainsFunc(rule.Ports, func(p networkingv1.NetworkPolicyPort) bool {
								return *p.Protocol == protocol && p.Port.IntValue() == port
							}))
				})
				if got != want {
					t.Errorf("%s port %d of %s is allowed: %v, want %v", protocol, port, tc.to, got, want)
				}
			}
		}
	}
}

// selects reports whether peer includes to, which is an address or the k8s-app label of a Pod.
func selects(t *testing.T, peer networkingv1.NetworkPolicyPeer, to string) bool {
	t.Helper()
	if peer.IPBlock == nil {
		selector, err := metav1.LabelSelectorAsSelector(peer.PodSelector)
		must(t0(t), err)
		return selector.Matches(labels.Set{"k8s-app": to})
	}

	address, err := netip.ParseAddr(to)
	contains := func(network string) bool { return netip.MustParsePrefix(network).Contains(address) }
	return err == nil && contains(peer.IPBlock.CIDR) && !slices.ContainsFunc(peer.IPBlock.Except, contains)
}
