package main

import (
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/hack/hypervisor/image/guest"
	"github.com/egress-proxies/egress-proxies-operator/hack/needs"
)

const installer = "hack/hypervisor/install"

// wanted lists what a hypervisor needs. The installer script installs all of it.
var wanted = []needs.Need{
	{Program: "libvirtd", Package: "libvirt-daemon-system"},
	{Program: "virtlogd", Package: "libvirt-daemon-system"},
	{Program: "virsh", Package: "libvirt-clients"},
	{Program: "qemu-system-x86_64", Package: "qemu-system-x86"},
	{Program: "qemu-img", Package: "qemu-utils"},
	{Program: "dnsmasq", Package: "dnsmasq-base"},
	{Program: "sshd", Package: "openssh-server"},
	{Program: "iptables", Package: "iptables"},
	{Program: "ip", Package: "iproute2"},
	{Program: "mount", Package: "mount"},
	{Program: "unshare", Package: "util-linux"},
}

// unmet returns one line that says what this host lacks, or "". A separate command builds the guest
// image, so its needs count only if all is set.
func unmet(all bool) string {
	if all {
		return needs.Missing(everything(), installer)
	}
	return needs.Missing(wanted, installer)
}

// everything returns wanted, and what building the guest image needs.
func everything() []needs.Need {
	needed := slices.Clone(wanted)
	for _, n := range guest.Needs {
		if !slices.Contains(needed, n) {
			needed = append(needed, n)
		}
	}
	return needed
}
