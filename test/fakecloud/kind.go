package fakecloud

import (
	"fmt"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/aws"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/digitalocean"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/hetzner"
)

// Kind is a provider type.
type Kind string

// The kinds.
const (
	AWS          Kind = aws.Type
	Hetzner      Kind = hetzner.Type
	DigitalOcean Kind = digitalocean.Type
)

// Kinds returns all kinds.
func Kinds() []Kind { return []Kind{Hetzner, AWS, DigitalOcean} }

const (
	awsAccount, awsRegion = "123456789012", "eu-central-1"
	hetznerProject        = "crawlers"
	team                  = "5df3e3004a17e242b7c20ca6c9fc25b701a47ece"
	// Unroutable is an endpoint for providers whose transport is the cloud itself. The domain is
	// reserved and never resolves.
	Unroutable = "https://cloud.invalid"
)

// profile is what tests need to know about a kind.
type profile struct {
	frontend    func() frontend
	build       cloudvm.Constructor
	visibility  time.Duration
	config      string // with format verbs for the endpoint and the credentials file
	target      string
	places      [2]string
	machineType string
}

func (k Kind) profile() profile {
	switch k {
	case AWS:
		return profile{
			awsFrontend, aws.New, aws.Visibility,
			`endpoint: %q, credentialsFile: %q, account: "` + awsAccount + `", region: ` + awsRegion +
				`, subnets: {eu-central-1a: subnet-0000000a, eu-central-1b: subnet-0000000b}, securityGroups: [sg-0000000f]`,
			awsAccount + "/" + awsRegion, [2]string{awsRegion + "a", awsRegion + "b"}, "t4g.micro",
		}
	case Hetzner:
		return profile{
			hetznerFrontend, hetzner.New, hetzner.Visibility, "endpoint: %q, tokenFile: %q, project: " + hetznerProject,
			hetznerProject, [2]string{"fsn1", "nbg1"}, "cx23",
		}
	default:
		return profile{
			digitalOceanFrontend, digitalocean.New, digitalocean.Visibility,
			`endpoint: %q, tokenFile: %q, team: ` + team + `, sshKeys: ["3b:16:bf:e4:8b:00:8b:b8:59:8c:a9:d3:f0:19:45:fa"]`,
			team, [2]string{"fra1", "ams3"}, "s-1vcpu-512mb-10gb",
		}
	}
}

func (k Kind) frontend() frontend { return k.profile().frontend() }

// Visibility returns the longest time that the provider expects a creation to stay invisible.
func (k Kind) Visibility() time.Duration { return k.profile().visibility }

// Target returns the name under which the provider reports its health.
func (k Kind) Target() string { return k.profile().target }

// Credentials returns the content of a credentials file. The fake does not check AWS signatures, so
// the secret is the key ID too.
func (k Kind) Credentials(secret string) []byte {
	if k == AWS {
		return fmt.Appendf(nil, "[default]\naws_access_key_id = %s\naws_secret_access_key = %s\n", secret, secret)
	}
	return []byte(secret + "\n")
}

// Config returns the provider's configuration block on one line. extra has further keys, such as
// "spot: true".
func (k Kind) Config(endpoint, credentialsFile, extra string) string {
	return "{" + fmt.Sprintf(k.profile().config, endpoint, credentialsFile) + ", " + extra + "}"
}

// Build returns the real provider with the given configuration block.
func (k Kind) Build(config string, opts provider.Options, settings cloudvm.Settings) (p provider.Provider, err error) {
	if opts.Block, err = registry.ParseBlock(string(k), []byte(config)); err != nil {
		return nil, err
	}
	return k.profile().build(opts, settings)
}

// Placement returns a valid placement in the first (0) or second (1) zone or region.
func (k Kind) Placement(place int) provider.Placement {
	p := k.profile()
	if k == AWS {
		return provider.Placement{Zone: p.places[place], MachineType: p.machineType}
	}
	return provider.Placement{Region: p.places[place], MachineType: p.machineType}
}

// ID returns the provider's ID of a machine. Only AWS uses the zone.
func (k Kind) ID(zone, name string) string {
	switch k {
	case AWS:
		return "accounts/" + awsAccount + "/zones/" + zone + "/instances/" + name
	case Hetzner:
		return "projects/" + hetznerProject + "/servers/" + name
	default:
		return "teams/" + team + "/droplets/" + name
	}
}
