package gcp

import (
	"net/netip"
	"path/filepath"
	"regexp"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
)

const (
	// Type is the provider type's name in the configuration.
	Type = "gcp"

	defaultNetwork    = "global/networks/default"
	defaultNetworkTag = "egress-proxy"
	defaultDiskSizeGB = 10
	maxDiskSizeGB     = 64 << 10
	maxItems          = 64
	// maxSourceRanges is the maximum number of source ranges in one firewall rule. See
	// https://cloud.google.com/firewall/quotas.
	maxSourceRanges = 256

	external = "external"
	internal = "internal"
	standard = "standard"
	spot     = "spot"
	premium  = "PREMIUM"
)

// Config is the `gcp` block of a provider in the configuration file.
type Config struct {
	// Project is the project's ID, not its number. Required.
	Project string `json:"project"`
	// Regions limits where Proxies may run and selects the quotas that the health check reports.
	// Empty allows all regions and reports no quotas.
	Regions []string `json:"regions"`
	// Network is the full or partial URL of the VPC network, by default global/networks/default. A
	// bare name is rejected.
	Network string `json:"network"`
	// Subnetworks maps each region to a full or partial subnetwork URL. Custom-mode networks require it.
	Subnetworks map[string]string `json:"subnetworks"`
	// NetworkTag is added to every VM for use in firewall rules. It defaults to "egress-proxy".
	NetworkTag string `json:"networkTag"`
	// AddressType is external (default: crawlers connect to each VM's own public address, which is
	// also its exit) or internal (crawlers connect to the internal address, and traffic leaves
	// through the network, for example Cloud NAT).
	AddressType string `json:"addressType"`
	// NetworkTier is PREMIUM (default) or STANDARD and applies to external addresses.
	NetworkTier string `json:"networkTier"`
	// DiskSizeGB and DiskType describe the boot disk, which has 10 GB by default. An empty type
	// selects the zone's default.
	DiskSizeGB int64  `json:"diskSizeGb"`
	DiskType   string `json:"diskType"`
	// Provisioning is standard (default) or spot. A spot VM that is preempted is replaced.
	Provisioning string `json:"provisioning"`
	// ServiceAccount is the identity that VMs run as. By default they have none.
	ServiceAccount ServiceAccount `json:"serviceAccount"`
	// Labels are added to VMs and disks next to the ownership labels, for example for billing.
	Labels map[string]string `json:"labels"`
	// Firewall restricts clients, through either a rule that the operator manages or one of your own.
	Firewall Firewall `json:"firewall"`
	// CredentialsFile is the absolute path of a service account key, a workload identity
	// configuration or gcloud's login, and is reloaded when it changes. By default the operator
	// uses application default credentials.
	CredentialsFile string `json:"credentialsFile"`
	// Endpoint overrides the base URL of the Compute Engine API, for Private Service Connect or an
	// emulator. The path defaults to /compute/v1/.
	Endpoint string `json:"endpoint"`
	// Anonymous disables authentication. It requires Endpoint.
	Anonymous bool `json:"anonymous"`
}

// ServiceAccount is the identity of a VM.
type ServiceAccount struct {
	// Email is the account's address, or "default" for the project's default account.
	Email string `json:"email"`
	// Scopes lists OAuth scope URLs and defaults to cloud-platform.
	Scopes []string `json:"scopes"`
}

// Firewall configures the rule that the operator manages, or declares what the administrator's own
// rules allow.
type Firewall struct {
	// Manage makes the operator maintain a rule that allows SourceRanges to reach VMs with the
	// network tag, and a second one that denies SSH and RDP.
	Manage bool `json:"manage"`
	// SourceRanges lists the IPv4 networks of the crawlers, the gateways and the operator. It
	// requires Manage.
	SourceRanges []netip.Prefix `json:"sourceRanges"`
	// Ports lists up to 10 TCP ports that SourceRanges may reach besides those of the proxies, such
	// as 22 for SSH. It requires Manage.
	Ports []int32 `json:"ports"`
	// ExistingSourceRanges declares the IPv4 networks that your own rules allow, which permits Proxies
	// without credentials. The operator does not verify it. It cannot be combined with Manage.
	ExistingSourceRanges []netip.Prefix `json:"existingSourceRanges"`
}

var (
	projectID  = regexp.MustCompile(`^[a-z][a-z0-9.:-]{4,61}[a-z0-9]$`)
	regionName = regexp.MustCompile(`^[a-z]+-[a-z]+[0-9]+$`)
	zoneName   = regexp.MustCompile(`^([a-z]+-[a-z]+[0-9]+)-[a-z0-9]+$`)
	// resourceName matches a valid Compute Engine resource name, which follows RFC 1035.
	resourceName = regexp.MustCompile(`^[a-z]([-a-z0-9]{0,61}[a-z0-9])?$`)
	resourceURL  = regexp.MustCompile(`^[A-Za-z0-9._~:/-]{1,512}$`)
	// accountEmail matches a service account's email address, or "default" for the project's
	// default account.
	accountEmail = regexp.MustCompile(`^([a-z0-9-]+@[a-z0-9.-]+|default)$`)
	scopeURL     = regexp.MustCompile(`^https://[a-z0-9./_-]{1,200}$`)
	labelKey     = regexp.MustCompile(`^[a-z][a-z0-9_-]{0,62}$`)
	labelValue   = regexp.MustCompile(`^[a-z0-9_-]{0,63}$`)
)

func decode(block provider.Block) (Config, error) {
	c := Config{
		Network: defaultNetwork, NetworkTag: defaultNetworkTag, AddressType: external, NetworkTier: premium,
		DiskSizeGB: defaultDiskSizeGB, Provisioning: standard,
	}
	if err := block.Decode(&c); err != nil {
		return c, err
	}

	for _, check := range []func(provider.Block, Config) error{
		checkScope, checkNetwork, checkMachine, checkLabels, checkFirewall, checkAccess,
	} {
		if err := check(block, c); err != nil {
			return c, err
		}
	}
	c.Endpoint = baseURL(c.Endpoint)
	return c, nil
}

func checkAccess(block provider.Block, c Config) error {
	if c.CredentialsFile != "" && !filepath.IsAbs(c.CredentialsFile) {
		return block.Errorf("credentialsFile", "%q: want an absolute path", c.CredentialsFile)
	}
	if c.Anonymous && (c.Endpoint == "" || c.CredentialsFile != "") {
		return block.Errorf("anonymous", "requires endpoint and cannot be combined with credentialsFile")
	}
	return cloudvm.CheckEndpoint(block, c.Endpoint, "https://compute.example.com/compute/v1/")
}
