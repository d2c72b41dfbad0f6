// Package gcp runs proxies as virtual machines on Compute Engine.
//
// Package cloudvm implements the safety rules for ownership, creation attempts and absence. This
// package is a cloudvm.Driver.
//
// An instance is a VM and its boot disk. The disk has the VM's name and ownership labels, and is
// normally deleted with the VM. The instance ID is projects/<project>/zones/<zone>/instances/<name>. The
// image and cloud-init decide what runs on the VM.
//
//   - Create sends one insert, with a request ID derived from the Proxy's UID and the attempt number,
//     and does not wait for the operation. Compute Engine stores the request ID as the operation's
//     clientOperationId, so any operator process can later find the operation and report its result.
//   - Get reads the VM. If the VM is missing, Get reads the insert operation, and then the VM again
//     and the disk. This order ensures that the last reads see the effects of an operation that had
//     already finished. Listing the zone's operations also confirms that the project and zone exist
//     and are readable, so that a 404 for them is not mistaken for a missing VM. A finished
//     operation confirms absence as long as the API still remembers its request ID. After that, Get
//     waits until no insert can still take effect. A zone that is not in the project's list of
//     zones contains no instances. If the API refuses to list operations for good, Get waits in the
//     same way, and the list of zones confirms the project and zone.
//   - Delete addresses the VM by its numeric ID, which was read together with the ownership labels.
//     It sends no request while a deletion is running. If a deletion has failed, it reports the
//     error and sends a new request. If the operations cannot be listed, it deletes anyway.
//   - ListByTag lists disks and then VMs, across all zones, with 500 per page: four calls for 1,000
//     instances. Unreachable zones of the provider's regions are reported in Listing.Unread.
//   - Check lists one disk and one VM, unless ListByTag has succeeded recently.
//
// # Ownership labels
//
// The Proxy's UID, the installation, the cluster, the attempt and the spec hash are stored
// unchanged as labels. The Proxy's namespace and name may not fit into a label, so they are stored
// in the description.
//
// # Firewall
//
// With firewall.manage, one rule allows the source ranges to reach the ports that instances with
// the network tag use. The rule's name is derived from the provider's name, the network and the
// tag. Create adds its port before it creates the VM. Each list updates the rule to the ports in
// use, and deletes the rule after the last instance. Manual changes are reverted within ten
// minutes. If a rule with that name does not belong to this installation, it is left alone and no
// VMs are created. No call waits for a change of the rule: the next list or Create reads the
// operation. Check reports a failed change until a retry succeeds.
//
// A second rule denies SSH and RDP to the same instances, because the network default opens them to
// everybody. It has the same lifetime. If it cannot be set, Check warns and VMs are still created.
//
// A proxy with an external address is rejected unless access to it is restricted: by credentials, by the
// managed rule, or by existing rules that the configuration declares in firewall.existingSourceRanges.
package gcp
