// Package kvm tests the kvm provider with real guests on the hypervisor of hack/hypervisor. Run it
// with `make e2e-kvm`.
//
// The shipped operator binary runs against a real control plane, in a separate process that the tests
// can kill. The guests boot Debian, and cloud-init configures their Squid. A test website listens on an
// address that only the guests and the test can reach. Each part prints what it has tested.
package kvm
