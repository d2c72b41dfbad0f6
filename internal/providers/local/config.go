package local

import (
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

const (
	// Type is the provider type's name in the configuration.
	Type = "local"
	// maxNetworks limits the length of allowClients and of allowDestinations, because each list is
	// passed to the proxy process as a single command-line argument.
	maxNetworks = 1024

	binaryName = "egress-proxy"
)

// Config is the `local` block of a provider in the configuration file.
type Config struct {
	// Host is this host's name in instance IDs: 1 to 63 characters of a-z, 0-9, '-' and '.'. It
	// defaults to the hostname and must not change while instances exist.
	Host string `json:"host"`
	// StateDir is the absolute path of the directory for instance records. It is created if
	// missing. Two providers must not share one.
	StateDir string `json:"stateDir"`
	// Binary is the path of egress-proxy. By default the operator looks next to its own binary,
	// then in PATH.
	Binary string `json:"binary"`
	// Pool lists the available addresses. Each instance uses one.
	Pool []PoolEntry `json:"pool"`
	// AllowClients lists the networks that clients may connect from. It is required for
	// non-loopback listen addresses unless the Proxy has credentials.
	AllowClients []netip.Prefix `json:"allowClients"`
	// AllowDestinations lists networks that the proxy may connect to although they are loopback,
	// private, link-local or otherwise special.
	AllowDestinations []netip.Prefix `json:"allowDestinations"`
}

// PoolEntry configures the addresses for one instance or, if Listen is a network, for one instance
// per address in the network.
type PoolEntry struct {
	// Listen is an IP address, or a network in which each address is both a listen and an exit address.
	Listen string `json:"listen"`
	// Exit is the source address for outgoing requests. It defaults to the listen address and
	// cannot be set for a network.
	Exit string `json:"exit"`
}

var hostName = regexp.MustCompile(`^[a-z0-9]([a-z0-9.-]{0,61}[a-z0-9])?$`)

func decode(block provider.Block) (Config, []slotRange, error) {
	var c Config
	if err := block.Decode(&c); err != nil {
		return c, nil, err
	}

	if c.Host == "" {
		name, err := os.Hostname()
		if err != nil {
			return c, nil, block.Errorf("host", "not set, and the hostname cannot be read: %v", err)
		}
		c.Host = strings.ToLower(name)
	}

	if !hostName.MatchString(c.Host) {
		return c, nil, block.Errorf("host",
			"%q: want 1 to 63 characters of a-z, 0-9, '-' and '.', with a letter or digit at both ends", c.Host)
	}
	if !filepath.IsAbs(c.StateDir) {
		return c, nil, block.Errorf("stateDir", "%q: want an absolute path", c.StateDir)
	}

	slots, err := parsePool(block, c.Pool)
	if err != nil {
		return c, nil, err
	}

	for i, p := range c.AllowClients {
		if err := provider.CheckClients(p); err != nil {
			return c, nil, block.Errorf(fmt.Sprintf("allowClients[%d]", i), "%v", err)
		}
	}

	if err := checkNetworks(block, "allowClients", c.AllowClients); err != nil {
		return c, nil, err
	}
	if err := checkNetworks(block, "allowDestinations", c.AllowDestinations); err != nil {
		return c, nil, err
	}
	if c.Binary, err = findBinary(c.Binary); err != nil {
		return c, nil, block.Errorf("binary", "%v", err)
	}
	return c, slots, nil
}

// checkNetworks rejects an invalid list of networks when the configuration is loaded. Otherwise
// every proxy process would fail to start.
func checkNetworks(block provider.Block, key string, networks []netip.Prefix) error {
	if len(networks) > maxNetworks {
		return block.Errorf(key, "%d entries, at most %d are allowed", len(networks), maxNetworks)
	}

	for i, n := range networks {
		if err := canonical(n); err != nil {
			return block.Errorf(fmt.Sprintf("%s[%d]", key, i), "%v", err)
		}
	}
	return nil
}

func findBinary(configured string) (string, error) {
	if configured != "" {
		if !filepath.IsAbs(configured) {
			return "", fmt.Errorf("%q: want an absolute path", configured)
		}
		return exec.LookPath(configured)
	}

	if self, err := os.Executable(); err == nil {
		if path, err := exec.LookPath(filepath.Join(filepath.Dir(self), binaryName)); err == nil {
			return path, nil
		}
	}

	path, err := exec.LookPath(binaryName)
	if err != nil {
		return "", fmt.Errorf("not set, and there is no %s beside the operator or in PATH", binaryName)
	}
	return filepath.Abs(path)
}
