package controlplane

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// FromCache starts a watch at the state of the API server's cache. A watch without a resource version
// waits for that cache to catch up, and fails with an old etcd, which cannot be asked for its progress.
func FromCache() client.ListOption {
	return &client.ListOptions{Raw: &metav1.ListOptions{ResourceVersion: "0"}}
}
