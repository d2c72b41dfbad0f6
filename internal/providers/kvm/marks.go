package kvm

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/xml"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/google/uuid"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// namespace is the XML namespace of the element that this provider adds to a domain's metadata.
const namespace = "https://crawl.example.com/xmlns/egress-proxies-operator/1"

// record is the XML element in a domain's metadata that identifies the domain's owner. The values
// are attributes, because there encoding/xml preserves every character that XML allows. libvirt
// looks the element up by namespace but returns it without the namespace, so the namespace is
// written but not required when parsing.
type record struct {
	XMLName      xml.Name `xml:"instance"`
	Xmlns        string   `xml:"xmlns,attr"`
	Managed      string   `xml:"managed,attr"`
	UID          string   `xml:"uid,attr"`
	Namespace    string   `xml:"namespace,attr"`
	Name         string   `xml:"name,attr"`
	Installation string   `xml:"installation,attr"`
	Cluster      string   `xml:"cluster,attr"`
	Spec         string   `xml:"spec,attr"`
	Attempt      string   `xml:"attempt,attr"`
	Port         string   `xml:"port,attr"`
	MAC          string   `xml:"mac,attr"`
	// Host, Pool and Network record the configuration at the time of creation, because it may have
	// changed since. The volume names depend on Host, the volumes are in Pool, and the DHCP lease
	// comes from Network.
	Host    string `xml:"host,attr"`
	Pool    string `xml:"pool,attr"`
	Network string `xml:"network,attr"`
	Created string `xml:"created,attr"`
}

func recordOf(m provider.Marks, port int32, mac string, h HostConfig, created time.Time) record {
	l := m.ToMap()
	return record{
		Xmlns: namespace, Managed: l[provider.LabelManaged], UID: m.UID, Namespace: m.Namespace,
		Name: m.Name, Installation: m.Installation, Cluster: m.Cluster,
		Spec: m.Spec, Attempt: l[provider.LabelAttempt], Port: strconv.Itoa(int(port)), MAC: mac,
		Host: h.Name, Pool: h.Pool, Network: h.Network, Created: created.UTC().Format(time.RFC3339Nano),
	}
}

// parseRecord parses the provider's metadata element. If any ownership field is invalid, it returns
// zero values, so the domain counts as foreign.
func parseRecord(text string) (r record, m provider.Marks) {
	if err := xml.Unmarshal([]byte(text), &r); err != nil {
		return record{}, provider.Marks{}
	}

	m, ok := provider.MarksFromMap(map[string]string{
		provider.LabelManaged: r.Managed, provider.LabelUID: r.UID,
		provider.LabelNamespace: r.Namespace, provider.LabelName: r.Name,
		provider.LabelInstallation: r.Installation, provider.LabelCluster: r.Cluster,
		provider.LabelSpec: r.Spec, provider.LabelAttempt: r.Attempt,
	})
	if !ok {
		return record{}, provider.Marks{}
	}
	return r, m
}

func (r record) port() int32 {
	n, err := strconv.ParseUint(r.Port, 10, 16)
	if err != nil {
		return 0
	}
	return int32(n)
}

// created returns the domain's creation time, or the zero time if the attribute cannot be parsed.
func (r record) created() time.Time {
	t, err := time.Parse(time.RFC3339Nano, r.Created)
	if err != nil {
		return time.Time{}
	}
	return t
}

// representable reports whether s can be stored in XML and read back unchanged.
func representable(s string) bool {
	if !utf8.ValidString(s) {
		return false
	}
	return !strings.ContainsFunc(s, func(r rune) bool {
		return r < 0x20 && r != '\t' && r != '\n' && r != '\r' || r == 0xFFFE || r == 0xFFFF
	})
}

// domainUUID derives the UUID of one attempt's domain. The installation and the cluster are part of
// the input, so that a cluster that was restored from another cluster's backup, with the same Proxy
// UIDs, cannot redefine the other cluster's domains.
func domainUUID(o provider.Owner, uid string, attempt int64) uuid.UUID {
	space := uuid.NewSHA1(uuid.NameSpaceOID, []byte("egress-proxies-operator/kvm/"+o.Installation+"/"+o.Cluster))
	return uuid.NewSHA1(space, []byte(provider.CreateToken(uid, attempt)))
}

// macOf derives a domain's MAC address from its UUID. The address is in the locally administered
// range, which is free to use.
func macOf(id uuid.UUID) string {
	sum := sha256.Sum256(id[:])
	return fmt.Sprintf("52:%02x:%02x:%02x:%02x:%02x", sum[0], sum[1], sum[2], sum[3], sum[4])
}

// The suffixes of an instance's volume names. A full name is proxy-….<uid>.<attempt>.<digest of the
// owner>.<kind>.
const (
	kindDisk = "disk.qcow2"
	kindSeed = "seed.iso"
)

// volumes holds the parts from which the volume names of one attempt are built.
type volumes struct {
	name, uid string
	attempt   int64
	owner     string
}

// volumesOf returns the volume names of one attempt on a host. The digest includes the host's name
// because two hosts may share a pool, and one host must not mistake the other host's volumes for
// its own leftovers.
func volumesOf(o provider.Owner, host, name, uid string, attempt int64) volumes {
	sum := sha256.Sum256([]byte(o.Installation + "/" + o.Cluster + "/" + host))
	return volumes{name, uid, attempt, hex.EncodeToString(sum[:8])}
}

func (v volumes) prefix() string {
	return v.name + "." + v.uid + "." + strconv.FormatInt(v.attempt, 10) + "." + v.owner + "."
}
func (v volumes) disk() string { return v.prefix() + kindDisk }
func (v volumes) seed() string { return v.prefix() + kindSeed }

// parseVolume parses a volume name. ok is false if the name is not that of an instance's disk or seed.
func parseVolume(name string) (v volumes, ok bool) {
	part := strings.SplitN(name, ".", 5)
	if len(part) != 5 || part[4] != kindDisk && part[4] != kindSeed {
		return v, false
	}

	attempt, err := strconv.ParseInt(part[2], 10, 64)
	if err != nil || attempt <= 0 || part[0] != provider.NameFromUID(part[1]) {
		return v, false
	}
	v = volumes{part[0], part[1], attempt, part[3]}
	return v, v.prefix()+part[4] == name
}
