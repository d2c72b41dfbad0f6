// Package libvirttest provides test doubles for the kvm provider. Daemon is an in-memory libvirt
// daemon that keeps domains, volumes and DHCP leases. Wire sits in front of an in-memory or real
// daemon and can block, drop, delay or reject calls.
package libvirttest
