// Package catalog describes each provider type to the code that does not link its implementation:
// epx, the controllers and the generated references. It imports no SDK, so that epx links none.
//
// Each type has one file here. Other packages ask its descriptor and never compare the type's name.
// Package providers lists the implementations of the same types.
package catalog

// All returns every type, in the order of the help of epx create provider. The first one is the
// cloud that the examples use.
func All() []Type {
	return []Type{hetzner(), digitalOcean(), aws(), kvm(), gcp(), kubernetes(), local()}
}

// Type describes one provider type.
type Type struct {
	// Name is the value of "type" in the providers file, the key of the provider's block, and the
	// directory below internal/providers whose struct Config defines that block.
	Name string
	// Instance is what runs one proxy.
	Instance Instance
	// Free is true if the instances cost no money.
	Free bool
	// UpdatesCredentials is true if the provider is a provider.CredentialUpdater.
	UpdatesCredentials bool
	// Causes explain failed health probes.
	Causes Causes
	// Cloud is nil unless the type rents VMs from a public cloud.
	Cloud *Cloud
}

// Instance is a kind of instance.
type Instance int

const (
	// VM is a virtual machine on which cloud-init installs the proxy.
	VM Instance = iota
	// Process runs on the operator's host.
	Process
	// Pod runs in a Kubernetes cluster.
	Pod
)

// Causes are the parts of a failed probe's message that depend on the type.
type Causes struct {
	// Unanswered is the likely cause when the proxy answers no packets.
	Unanswered string
	// Log follows the word "read", and says where the proxy's startup log is. For a VM, it must not
	// need SSH, which the managed firewalls block.
	Log string
}

// The causes that several types share.
const (
	cloudInitLog = "/var/log/cloud-init-output.log"
	seeLogGuide  = " (see docs/providers/cloud-init.md#read-the-log)"

	firewallOrRoute = "a firewall drops the packets, or the operator has no route to the VM's network"
	cloudFirewall   = "a firewall drops the packets; check that the provider's firewall.sourceRanges, or your own firewall, " +
		"admits the operator's public address to the proxy's port"
)

// Cloud is what epx needs to create providers and pools on a public cloud.
type Cloud struct {
	// MachineType and Image run the default cloud-init template. They are written into a new pool,
	// so changing them here replaces no instance. Image is empty if the provider chooses one itself.
	MachineType, Image string
	// Zonal is true if a placement needs a zone. Otherwise it needs a region and takes no zone.
	Zonal bool
	// ExamplePlace returns a zone or region that suits the provider with that block.
	ExamplePlace func(Block) string
	// Setup drives epx create provider.
	Setup Setup
}

// Lookup returns the type of that name. An unknown type, such as one of a newer operator, is
// described as VMs that may cost money.
func Lookup(name string) Type {
	for _, t := range All() {
		if t.Name == name {
			return t
		}
	}
	return Type{Name: name, Causes: Causes{Unanswered: firewallOrRoute, Log: cloudInitLog + " on the VM" + seeLogGuide}}
}
