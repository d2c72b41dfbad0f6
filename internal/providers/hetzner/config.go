package hetzner

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/hetznercloud/hcloud-go/v2/hcloud"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
)

// Config is the entry's `hetzner` block.
type Config struct {
	// Project is a name that you choose for the project and use for no other. At least one SSH key
	// in it must have the label proxy-operator-project with this value. Required.
	Project string `json:"project"`
	// TokenFile is the absolute path of a file with a read-write API token, and is reloaded when it
	// changes. Required.
	TokenFile string `json:"tokenFile"`
	// Labels are added to servers next to the ownership labels, for example to select your own firewall.
	Labels map[string]string `json:"labels"`
	// Firewall restricts clients, through either a firewall that the operator manages or one of
	// your own.
	Firewall cloudvm.Firewall `json:"firewall"`
	// Endpoint overrides the base URL of the API.
	Endpoint string `json:"endpoint"`
}

const maxLabels = 32

var (
	projectName = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)
	labelValue  = regexp.MustCompile(`^([A-Za-z0-9]([A-Za-z0-9._-]{0,61}[A-Za-z0-9])?)?$`)
)

func decode(block provider.Block) (c Config, err error) {
	if err := block.Decode(&c); err != nil {
		return c, err
	}
	if !projectName.MatchString(c.Project) {
		return c, block.Errorf("project",
			"%q: want a name of 1 to 63 characters of a-z, 0-9 and '-', such as crawlers-production", c.Project)
	}

	return c, cmp.Or(cloudvm.CheckPath(block, "tokenFile", c.TokenFile),
		checkLabels(block, c.Labels), c.Firewall.Check(block),
		cloudvm.CheckEndpoint(block, c.Endpoint, hcloud.Endpoint))
}

func checkLabels(block provider.Block, labels map[string]string) error {
	const form = "at most 63 letters, digits, '-', '_' and '.', beginning and ending with a letter or digit"
	if len(labels) > maxLabels {
		return block.Errorf("labels", "%d entries, at most %d are allowed", len(labels), maxLabels)
	}

	for _, key := range slices.Sorted(maps.Keys(labels)) {
		switch {
		case key == "" || !labelValue.MatchString(key):
			return block.Errorf("labels", "%q: want a key of %s", key, form)
		case strings.HasPrefix(key, cloudvm.LabelPrefix):
			return block.Errorf("labels", "%q is reserved for the operator", key)
		case !labelValue.MatchString(labels[key]):
			return block.Errorf("labels."+key, "%q: want %s", labels[key], form)
		}
	}
	return nil
}
