// Package node runs the components of a single-node Kubernetes cluster as local processes. They
// must run in private Linux namespaces, because their addresses, ports and paths are fixed.
package node

import (
	"path/filepath"
)

// The cluster's addresses are arbitrary, because it has its own network namespace.
const (
	Address     = "10.123.0.1"
	podCIDR     = "10.244.0.0/24"
	serviceCIDR = "10.96.0.0/16"
	// serviceIP is the address of the Service "kubernetes", which is the first one in serviceCIDR.
	serviceIP = "10.96.0.1"
	// Name is the name of the Node.
	Name = "node"

	server           = "https://" + Address + ":6443"
	containerdSocket = "/run/containerd/containerd.sock"
	controlSocket    = "/run/cluster-control.sock"
)

// Config describes a cluster. All paths are absolute.
type Config struct {
	// Dir is an empty directory for everything that the cluster writes. The cgroup under which Pods
	// run has the same base name.
	Dir string
	// Logs is the directory for one log file per component. The Pods' logs are in its subdirectory
	// pods/.
	Logs string
	// ControlPlane and Node are the directories of binaries that
	// internal/testutil/controlplane/assets provides.
	ControlPlane, Node string
	// Pause is the archive of the pause image, which holds a Pod's namespaces, in the format of
	// `docker save`.
	Pause string
	// Images are archives of further images, in the same format.
	Images []string
	// Command is the program to run in the cluster, with its arguments.
	Command []string
}

// ReplacedFolders maps each fixed path that components write to onto the directory that must be
// mounted there.
func (c Config) ReplacedFolders() map[string]string {
	return map[string]string{
		"/var/lib/kubelet":    c.path("kubelet"),
		"/var/lib/cni":        c.path("cni-state"),
		"/var/log/containers": c.path("container-logs"),
		"/var/log/pods":       filepath.Join(c.Logs, "pods"),
	}
}

func (c Config) path(elem ...string) string {
	return filepath.Join(append([]string{c.Dir}, elem...)...)
}

func (c Config) cgroup() string { return "/" + filepath.Base(c.Dir) }
