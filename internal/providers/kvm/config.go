package kvm

import (
	"net/netip"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// Type is the provider type's name in the configuration.
const Type = "kvm"

const (
	maxHosts     = 256
	maxCatalogue = 256
)

// Config is the `kvm` block of a provider in the operator's configuration.
type Config struct {
	// Hosts lists 1 to 256 hypervisors. Instance IDs contain the host's name, so a host with
	// instances cannot be renamed or removed.
	Hosts []HostConfig `json:"hosts"`
	// Images and MachineTypes define the names that a Proxy's placement may use, at most 256 each.
	// Changes apply only to new instances.
	Images       map[string]Image       `json:"images"`
	MachineTypes map[string]MachineType `json:"machineTypes"`
	// AddressSources lists where to look up a guest's address, in order: lease (the libvirt
	// network's DHCP server), agent (qemu-guest-agent) or arp (the host's neighbour table). The
	// default is lease, then agent.
	AddressSources []string `json:"addressSources"`
	// AddressFamily is ipv4 or ipv6. By default IPv4 is preferred and IPv6 is the fallback.
	AddressFamily string `json:"addressFamily"`
	// InstallGuestAgent installs qemu-guest-agent at first boot through vendor data. The guest
	// needs a package mirror.
	InstallGuestAgent bool `json:"installGuestAgent"`
	// Clients declares the networks that your own firewall allows to reach the guests. The operator
	// does not verify it. Without it, every Proxy needs credentials.
	Clients []netip.Prefix `json:"clients"`
}

// HostConfig is one hypervisor.
type HostConfig struct {
	// Name is 1 to 63 characters of a-z, 0-9, '-' and '.'.
	Name string `json:"name"`
	// Region is matched against a Proxy's placement.region.
	Region string `json:"region"`
	// Address is a host name or IP address, with an optional SSH port. If it is empty, the operator
	// opens Socket on its own machine.
	Address string `json:"address"`
	// User, KeyFile and KnownHostsFile configure SSH. The files are absolute paths and are read for
	// every new connection.
	User           string `json:"user"`
	KeyFile        string `json:"keyFile"`
	KnownHostsFile string `json:"knownHostsFile"`
	// Socket is the path of libvirt's socket on the host. It defaults to /var/run/libvirt/libvirt-sock.
	Socket string `json:"socket"`
	// HostUUID, if set, must match the UUID that libvirt reports (virsh capabilities).
	HostUUID string `json:"hostUUID"`
	// Pool is the storage pool for volumes, of type dir, fs or netfs. It defaults to "default".
	Pool string `json:"pool"`
	// Network names a libvirt network and Bridge a bridge on the host. Set at most one; the default
	// is the network "default".
	Network string `json:"network"`
	Bridge  string `json:"bridge"`
}

// Image is a base image.
type Image struct {
	// URL is http or https.
	URL string `json:"url"`
	// SHA256 is the checksum of the file in 64 hexadecimal digits.
	SHA256 string `json:"sha256"`
	// Format is qcow2 (default) or raw.
	Format string `json:"format"`
}

// MachineType defines the virtual hardware of a guest.
type MachineType struct {
	// VCPUs is 1 to 512.
	VCPUs int32 `json:"vcpus"`
	// MemoryMiB is 64 to 16777216.
	MemoryMiB int64 `json:"memoryMiB"`
	// DiskGiB is 1 to 65536. The disk is never smaller than the base image.
	DiskGiB int64 `json:"diskGiB"`
	// DomainType is kvm (default), or qemu for hosts without hardware virtualization.
	DomainType string `json:"domainType"`
	// CPUMode is host-passthrough, host-model or maximum. It defaults to host-passthrough with
	// domainType kvm, and otherwise to the hypervisor's default.
	CPUMode string `json:"cpuMode"`
	// Machine is QEMU's machine type, q35 by default.
	Machine string `json:"machine"`
	// SeedBus attaches the cloud-init data as a virtio disk (default) or as a scsi, sata or ide
	// CD-ROM. Small cloud kernels lack drivers for the last two, and ide requires the machine pc.
	SeedBus string `json:"seedBus"`
}

func decode(block provider.Block) (Config, error) {
	c := Config{}
	if err := block.Decode(&c); err != nil {
		return c, err
	}
	if len(c.AddressSources) == 0 {
		c.AddressSources = []string{sourceLease, sourceAgent}
	}

	for _, check := range []func(provider.Block, *Config) error{
		checkHosts, checkImages, checkMachineTypes, checkAddresses, checkClients,
	} {
		if err := check(block, &c); err != nil {
			return c, err
		}
	}
	return c, nil
}
