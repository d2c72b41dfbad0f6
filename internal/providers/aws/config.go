package aws

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
)

// Config is the entry's `aws` block.
type Config struct {
	// Account is the 12-digit account ID, in quotes. Credentials of another account are rejected.
	// Required.
	Account string `json:"account"`
	// Region is the region of all instances, such as eu-central-1. Required.
	Region string `json:"region"`
	// Subnets maps each availability zone that Proxies may use to the ID of a public subnet. All
	// must be in one VPC. Required.
	Subnets map[string]string `json:"subnets"`
	// SecurityGroups lists up to four IDs of your own groups to attach. It is required unless the
	// firewall is managed.
	SecurityGroups []string `json:"securityGroups"`
	// Firewall restricts clients, through either a security group that the operator manages or one
	// of your own.
	Firewall cloudvm.Firewall `json:"firewall"`
	// Spot requests one-time spot instances. An interrupted instance is replaced.
	Spot bool `json:"spot"`
	// Tags are added to instances, volumes and network interfaces next to the ownership tags, for
	// example for billing.
	Tags map[string]string `json:"tags"`
	// CredentialsFile is the absolute path of a shared credentials file with a default profile, and
	// is reloaded when it changes. By default the operator uses the SDK's credential chain, which
	// includes IRSA and EKS Pod Identity.
	CredentialsFile string `json:"credentialsFile"`
	// Profile names a profile in the operator's AWS configuration to use instead of the chain. It
	// cannot be combined with CredentialsFile.
	Profile string `json:"profile"`
	// Endpoint overrides the base URL of both EC2 and STS, for an emulator.
	Endpoint string `json:"endpoint"`
}

const maxSubnets, maxGroups, maxTags = 32, 4, 32

var (
	accountID  = regexp.MustCompile(`^[0-9]{12}$`)
	regionName = regexp.MustCompile(`^[a-z]{2,4}(-[a-z]+){1,2}-[0-9]{1,2}$`)
	// zoneSuffix follows the region: "a" in an availability zone, or "-lax-1a" in a Local Zone.
	zoneSuffix = regexp.MustCompile(`^([a-z]|-[a-z0-9-]{1,32})$`)
	subnetID   = regexp.MustCompile(`^subnet-[0-9a-f]{8,17}$`)
	groupID    = regexp.MustCompile(`^sg-[0-9a-f]{8,17}$`)
)

func inRegion(zone, region string) bool {
	suffix, ok := strings.CutPrefix(zone, region)
	return ok && zoneSuffix.MatchString(suffix)
}

func decode(block provider.Block) (c Config, err error) {
	if err := block.Decode(&c); err != nil {
		return c, err
	}

	switch {
	case !accountID.MatchString(c.Account):
		err = block.Errorf("account", `%q: want the 12 digits of an account ID, such as "123456789012"`, c.Account)
	case !regionName.MatchString(c.Region):
		err = block.Errorf("region", "%q: want a region such as eu-central-1", c.Region)
	case c.CredentialsFile != "" && c.Profile != "":
		err = block.Errorf("profile", "cannot be combined with credentialsFile")
	case c.CredentialsFile != "":
		err = cloudvm.CheckPath(block, "credentialsFile", c.CredentialsFile)
	}

	return c, cmp.Or(err, checkSubnets(block, c), c.Firewall.Check(block),
		checkGroups(block, c), checkTags(block, c.Tags),
		cloudvm.CheckEndpoint(block, c.Endpoint, "http://127.0.0.1:5000"))
}

func checkSubnets(block provider.Block, c Config) error {
	if len(c.Subnets) == 0 || len(c.Subnets) > maxSubnets {
		return block.Errorf("subnets", "want 1 to %d entries such as %sa: subnet-0123456789abcdef0",
			maxSubnets, c.Region)
	}

	for _, zone := range slices.Sorted(maps.Keys(c.Subnets)) {
		if !inRegion(zone, c.Region) {
			return block.Errorf("subnets."+zone, "%q is not an availability zone of %s, such as %sa",
				zone, c.Region, c.Region)
		}
		if !subnetID.MatchString(c.Subnets[zone]) {
			return block.Errorf("subnets."+zone, "%q: want an ID such as subnet-0123456789abcdef0", c.Subnets[zone])
		}
	}
	return nil
}

func checkGroups(block provider.Block, c Config) error {
	switch {
	case len(c.SecurityGroups) == 0 && !c.Firewall.Manage:
		return block.Errorf("securityGroups",
			"no client could reach the instances; list a security group or set firewall.manage")
	case len(c.SecurityGroups) > maxGroups:
		return block.Errorf("securityGroups", "%d entries, at most %d are allowed", len(c.SecurityGroups), maxGroups)
	}

	for i, id := range c.SecurityGroups {
		if !groupID.MatchString(id) {
			return block.Errorf(fmt.Sprintf("securityGroups[%d]", i), "%q: want an ID such as sg-0123456789abcdef0", id)
		}
	}
	return nil
}

func checkTags(block provider.Block, tags map[string]string) error {
	if len(tags) > maxTags {
		return block.Errorf("tags", "%d entries, at most %d are allowed", len(tags), maxTags)
	}

	for _, key := range slices.Sorted(maps.Keys(tags)) {
		switch {
		case key == "" || utf8.RuneCountInString(key) > 128 || utf8.RuneCountInString(tags[key]) > 256:
			return block.Errorf("tags", "%q: want a key of 1 to 128 characters and a value of at most 256", key)
		case key == "Name" || strings.HasPrefix(key, cloudvm.LabelPrefix) ||
			strings.HasPrefix(strings.ToLower(key), "aws:"):
			return block.Errorf("tags", "%q is reserved", key)
		}
	}
	return nil
}
