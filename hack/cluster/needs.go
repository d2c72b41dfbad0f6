package main

import (
	"github.com/egress-proxies/egress-proxies-operator/hack/needs"
)

const installer = "hack/cluster/install"

// wanted lists what a cluster needs besides the binaries from hack/controlplane. The installer
// script installs all of it.
var wanted = []needs.Need{
	{Program: "containerd", Package: "containerd"},
	{Program: "containerd-shim-runc-v2", Package: "containerd"},
	{Program: "ctr", Package: "containerd"},
	{Program: "runc", Package: "runc"},
	{Program: "/usr/lib/cni/ptp", Package: "containernetworking-plugins"},
	{Program: "/usr/lib/cni/host-local", Package: "containernetworking-plugins"},
	{Program: "/usr/lib/cni/loopback", Package: "containernetworking-plugins"},
	{Program: "/usr/lib/cni/portmap", Package: "containernetworking-plugins"},
	{Program: "iptables", Package: "iptables"},
	{Program: "iptables-restore", Package: "iptables"},
	{Program: "ip", Package: "iproute2"},
	{Program: "mount", Package: "mount"}, // for the kubelet's volumes
	{Program: "umount", Package: "mount"},
}
