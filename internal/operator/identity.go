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

// ownNamespace returns the operator's namespace: the election's if set, else that of its Pod, else "default". Nothing else
// may come in: the derived installation ID follows from it, and another ID makes every instance foreign.
func ownNamespace(o *Options) string {
	if o.leaderNS != "" {
		return o.leaderNS
	}
	if ns := namespaceIn(namespaceFile); ns != "" {
		return ns
	}
	return "default"
}

// podNamespace returns where the Pod is that --pod-name names: what --pod-namespace says, else what file says, which the
// kubelet wrote for the Pod itself, else the operator's namespace. The election may be elsewhere.
func podNamespace(o *Options, file string) string {
	if o.podNS != "" {
		return o.podNS
	}
	if ns := namespaceIn(file); ns != "" {
		return ns
	}
	return ownNamespace(o)
}

// namespaceIn returns what stands in a file like namespaceFile, "" when there is none.
func namespaceIn(file string) string {
	data, err := os.ReadFile(file)
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(data))
}

// owner derives the marks of this installation. The cluster's identity is the UID of kube-system, which nobody can set:
// a cluster cloned with its UIDs cannot be told apart from its original.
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
