package digitalocean

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
)

// Config is the entry's `digitalocean` block.
type Config struct {
	// Team is the UUID of the team, as /v2/account reports it. A token of another team is rejected.
	// Required.
	Team string `json:"team"`
	// TokenFile is the absolute path of a file with an API token, and is reloaded when it changes.
	// Required.
	TokenFile string `json:"tokenFile"`
	// SSHKeys lists the fingerprints of the team's SSH keys to install. At least one is required,
	// because DigitalOcean otherwise mails a root password for each Droplet.
	SSHKeys []string `json:"sshKeys"`
	// Tags are added to Droplets next to the ownership tags, for example to select your own firewall.
	Tags []string `json:"tags"`
	// Firewall restricts clients, through either a firewall that the operator manages or one of
	// your own.
	Firewall cloudvm.Firewall `json:"firewall"`
	// Endpoint overrides the base URL of the API.
	Endpoint string `json:"endpoint"`
}

const maxItems = 16

var (
	// Team UUIDs are documented both with hyphens and as 40 hexadecimal digits.
	teamID      = regexp.MustCompile(`^[0-9a-f][0-9a-f-]{31,39}$`)
	fingerprint = regexp.MustCompile(`^([0-9a-f]{2}:){15}[0-9a-f]{2}$`)
	tagForm     = regexp.MustCompile(`^[A-Za-z0-9:_-]{1,255}$`)
)

func decode(block provider.Block) (c Config, err error) {
	if err := block.Decode(&c); err != nil {
		return c, err
	}
	if !teamID.MatchString(c.Team) {
		// The value is not quoted, because it may be a token that was pasted by mistake.
		return c, block.Errorf("team",
			"want the team's UUID in lower case, as `doctl account get --output json` prints it")
	}
	return c, cmp.Or(cloudvm.CheckPath(block, "tokenFile", c.TokenFile), checkLists(block, c), c.Firewall.Check(block),
		cloudvm.CheckEndpoint(block, c.Endpoint, defaultEndpoint))
}

func checkLists(block provider.Block, c Config) error {
	if len(c.SSHKeys) == 0 || len(c.SSHKeys) > maxItems {
		return block.Errorf("sshKeys", "want 1 to %d fingerprints, as `doctl compute ssh-key list` prints them",
			maxItems)
	}

	for i, key := range c.SSHKeys {
		if !fingerprint.MatchString(key) {
			return block.Errorf(fmt.Sprintf("sshKeys[%d]", i),
				"want an MD5 fingerprint: 16 pairs of lower-case hexadecimal digits, separated by colons")
		}
	}

	if len(c.Tags) > maxItems {
		return block.Errorf("tags", "%d entries, at most %d are allowed", len(c.Tags), maxItems)
	}

	for i, tag := range c.Tags {
		if !tagForm.MatchString(tag) {
			return block.Errorf(fmt.Sprintf("tags[%d]", i), "%q: want 1 to 255 letters, digits, ':', '-' and '_'", tag)
		}
		if strings.HasPrefix(strings.ToLower(tag), cloudvm.LabelPrefix) {
			return block.Errorf(fmt.Sprintf("tags[%d]", i), "%q is reserved for the operator", tag)
		}
	}
	return nil
}
