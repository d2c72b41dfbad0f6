package operator

import (
	"crypto/sha256"
	"encoding/hex"
	"os"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// namespaceFile holds the operator's own namespace inside a Pod.
const namespaceFile = "/var/run/secrets/kubernetes.io/serviceaccount/namespace"

// ownNamespace returns the operator's namespace: --leader-election-namespace if it is set, else the
// namespace of the operator's Pod, else "default". No other setting may affect the result, because
// the default installation ID is derived from it, and with a different ID the operator would own
// none of its instances.
func ownNamespace(o *Options) string {
	if o.leaderNS != "" {
		return o.leaderNS
	}
	if ns := namespaceIn(namespaceFile); ns != "" {
		return ns
	}
	return "default"
}

// podNamespace returns the namespace of the Pod that --pod-name names. That is --pod-namespace if
// it is set, else the content of file, which the kubelet wrote for the Pod, else the operator's
// namespace. The election Lease may be in another namespace.
func podNamespace(o *Options, file string) string {
	if o.podNS != "" {
		return o.podNS
	}
	if ns := namespaceIn(file); ns != "" {
		return ns
	}
	return ownNamespace(o)
}

// namespaceIn returns the namespace that is stored in a file such as namespaceFile, or "" if the
// file cannot be read.
func namespaceIn(file string) string {
	data, err := os.ReadFile(file)
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(data))
}

// owner derives the values of this installation's ownership labels. A cluster is identified by the
// UID of its kube-system namespace, which users cannot set. A cluster that was cloned with its UIDs
// cannot be told apart from the original.
func owner(system *corev1.Namespace, o *Options) (provider.Owner, error) {
	out := provider.Owner{Cluster: digest("cluster", string(system.UID)), Installation: o.installationID}
	if out.Installation == "" {
		out.Installation = digest("installation", string(system.UID), ownNamespace(o), o.leaderID)
	}
	return out, out.Validate()
}

func digest(parts ...string) string {
	sum := sha256.Sum256([]byte(strings.Join(parts, "\x00")))
	return hex.EncodeToString(sum[:10])
}
