package kvm

import (
	"encoding/xml"
	"time"

	"github.com/digitalocean/go-libvirt"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// Internal limits and timeouts, exported for the tests.
const (
	CallLimit     = callLimit
	SourceLimit   = sourceLimit
	AgentPatience = agentPatience
	BootLimit     = bootLimit
	RefusedRest   = refusedRest
	SilentRest    = silentRest
	MaxAgents     = maxAgentCalls
	PollPeriod    = downloadPoll
)

// Decode parses and validates the provider's configuration.
func Decode(block provider.Block) (Config, error) { return decode(block) }

// Codes returns the table that maps libvirt error codes to provider error classes.
func Codes() map[libvirt.ErrorNumber]error { return codes }

// Addressable reports whether a host address is syntactically valid.
func Addressable(address string) bool { return addressable(address) }

// PlaceOf parses an instance ID into its host and domain name.
func (p *Provider) PlaceOf(id string) (host, name string, err error) {
	at, _, err := p.placeOf("get", id)
	return at.host, at.name, err
}

// ParseVolume parses a volume name. again holds the disk and seed names that are rebuilt from the
// parsed parts.
func ParseVolume(name string) (uid string, attempt int64, again [2]string, ok bool) {
	v, ok := parseVolume(name)
	return v.uid, v.attempt, [2]string{v.disk(), v.seed()}, ok
}

// VolumesOf returns the names of an attempt's disk and seed volumes.
func VolumesOf(o provider.Owner, at, uid string, attempt int64) (disk, seed string) {
	v := volumesOf(o, at, provider.NameFromUID(uid), uid, attempt)
	return v.disk(), v.seed()
}

// DomainUUID returns the UUID of an attempt's domain.
func DomainUUID(o provider.Owner, uid string, attempt int64) string {
	return domainUUID(o, uid, attempt).String()
}

// Metadata returns the XML element that the provider stores in a domain with the given ownership
// metadata.
func Metadata(m provider.Marks, port int32, mac string, created time.Time) (string, error) {
	text, err := xml.Marshal(recordOf(m, port, mac, HostConfig{}, created))
	return string(text), err
}

// ReadMetadata parses the XML element that Metadata returns.
func ReadMetadata(text string) (m provider.Marks, port int32, created time.Time) {
	r, m := parseRecord(text)
	return m, r.port(), r.created()
}

// SeedISO builds the ISO image with the cloud-init data.
func SeedISO(instanceID, hostname, userData string, agent bool) ([]byte, error) {
	return seedISO(instanceID, hostname, userData, agent)
}
