// Package kvm runs proxy instances as libvirt domains on hosts that the operator reaches over SSH.
//
// An instance consists of a domain and two volumes in the host's storage pool: a disk, which is an
// overlay on a base image, and a seed, which holds the cloud-init data. The provider only calls the
// host's libvirt daemon and runs no program of its own on the host. Each try to create a Proxy's
// instance is an attempt, and attempts are numbered.
//
// The domain is the source of truth, and its metadata records which Proxy and attempt own it.
// Create defines the domain before it creates the volumes, and Delete undefines the domain after it
// has deleted the volumes. No other method changes either of them, so whatever a crash leaves
// behind has a domain that identifies its owner. Volumes have no metadata. Their names contain the
// Proxy's UID, the attempt and a digest of the operator installation, so the provider still
// recognizes its volumes after their domain was undefined by hand.
//
// All attempts of a Proxy use the same domain name, and libvirt keeps names unique, so an instance
// ID never has more than one instance. The domain's UUID is derived from the owner and the attempt.
// All calls address the domain by that UUID, so a call meant for an older attempt cannot affect a
// newer attempt.
//
// libvirt keeps no record of finished calls, and a call may still be running after its caller has
// died. The provider therefore reports an instance as absent only after every create request that
// may have been sent must have finished (see provider.Window).
//
// The domain's metadata can be read with `virsh metadata <domain>
// https://crawl.example.com/xmlns/egress-proxies-operator/1`.
//
// The files, from the provider interface down to the libvirt calls:
//
//	kvm, plan, create, get, list, delete, check   the methods of the provider interfaces
//	config, configcheck, place, marks             configuration, instance IDs and ownership metadata
//	look, state, address                          reading a domain and deriving the instance's state and IP address
//	domainxml, seed                               the domain XML, the volume XML and the cloud-init image
//	store                                         the storage pool adapter for package baseimage
//	host, pool, rpc, errors, logs                 one hypervisor, the libvirt calls to it, error classes and logging
//
// Of the subpackages, session keeps one connection per host and isolates the hosts from each other,
// dial opens the SSH connections, baseimage downloads images into storage pools, and libvirttest is
// an in-memory libvirt daemon for tests.
package kvm
