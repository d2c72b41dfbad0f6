// Package tokenlist is the format of the token file, which the operator reads and epx writes, and of
// the teams file, whose tokens the operator derives.
package tokenlist

import (
	"bytes"
	"crypto/sha256"
	"fmt"

	"go.yaml.in/yaml/v3"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/hostlist"
)

// DefaultPrincipal is the name of the principal that authenticates with DISCOVERY_TOKEN.
const DefaultPrincipal = "default"

// Principal is the identity and the permissions of a token's holder. It has the same fields as
// server.Principal.
type Principal struct {
	Name        string            `json:"name" yaml:"name"`
	Namespaces  []string          `json:"namespaces,omitempty" yaml:"namespaces,omitempty"`
	Selector    map[string]string `json:"selector,omitempty" yaml:"selector,omitempty"`
	Observer    bool              `json:"observer,omitempty" yaml:"observer,omitempty"`
	Hosts       *hostlist.List    `json:"hosts,omitempty" yaml:"hosts,omitempty"`
	GatewayOnly bool              `json:"gatewayOnly,omitempty" yaml:"gatewayOnly,omitempty"`
}

// MayLease reports whether the principal can take leases, which contain the proxies' credentials.
func (p Principal) MayLease() bool { return !p.GatewayOnly && p.Hosts == nil }

// Entry is one token and the principal that it authenticates.
type Entry struct {
	Principal `yaml:",inline"`
	Token     string `json:"token,omitempty" yaml:"token"`
}

// Format returns the content of a token file with the given entries. It fails if Parse would reject
// that content.
func Format(entries []Entry) ([]byte, error) {
	var file bytes.Buffer
	encoder := yaml.NewEncoder(&file)
	encoder.SetIndent(2)
	if err := encoder.Encode(map[string][]Entry{"tokens": entries}); err != nil {
		return nil, err
	}
	if file.Len() > MaxBytes {
		return nil, fmt.Errorf("the token file would be larger than %d bytes", MaxBytes)
	}
	if _, err := Parse(file.Bytes(), [sha256.Size]byte{}); err != nil {
		return nil, err
	}
	return file.Bytes(), nil
}
