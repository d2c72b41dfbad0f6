// Package guest builds the guest disk image for hack/hypervisor.
package guest
