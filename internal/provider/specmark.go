package provider

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"regexp"
	"strings"
)

// SpecVersion is the version in which new spec marks are written.
const SpecVersion = "v2"

// SpecInput is what an instance's behaviour depends on, as far as the Proxy decides it. Provider configuration is not
// part of it: editing a catalogue replaces nothing.
type SpecInput struct {
	UID       string
	Placement Placement
	Port      int32
	// Template is the cloud-init before its variables are filled in.
	Template string
	// Values are the variables that it uses, by name. Only marks of version v1 depend on them.
	Values map[string]string
	// CredentialRevision is empty without credentials, and the same for all credentials where the provider implements
	// CredentialUpdater and the template uses none.
	CredentialRevision string
	// Certificate is empty without spec.tls.
	Certificate string
}

// SpecMark returns the mark of in: the version and 16 hex digits of a hash keyed with the UID, so that equal marks of
// two Proxies say nothing about their contents. The key is no secret, so credentials go in by their revision alone:
// else whoever sees a mark could try passwords against it.
func SpecMark(in SpecInput) string { return specMark(SpecVersion, in, nil) }

var specMarkForm = regexp.MustCompile(`^v[0-9]+-.+$`)

// ValidSpecMark reports whether mark has the form of a spec mark of any version, those of newer operators included.
func ValidSpecMark(mark string) bool { return specMarkForm.MatchString(mark) }

// SameSpec reports whether mark was made from in. It computes under the mark's own version, so that an upgrade of the
// operator alone never makes an instance differ. A mark of an unknown version counts as the same: a newer operator
// wrote it, and the older one has no ground to replace anything.
func SameSpec(mark string, in SpecInput) bool {
	version, _, ok := strings.Cut(mark, "-")
	if !ok {
		return false
	}
	switch version {
	case "v1":
		return mark == specMark(version, in, in.Values)
	case "v2":
		return mark == specMark(version, in, nil)
	}
	return true
}

func specMark(version string, in SpecInput, values map[string]string) string {
	h := hmac.New(sha256.New, []byte(in.UID))
	// Lengths go in front, so that no two inputs run together into the same bytes.
	put := func(s string) { fmt.Fprintf(h, "%d:%s", len(s), s) }
	put(in.Placement.Region)
	put(in.Placement.Zone)
	put(in.Placement.MachineType)
	put(in.Placement.Image)
	put(fmt.Sprint(in.Port))
	put(in.Template)
	for _, name := range sortedKeys(values) {
		put(name)
		put(values[name])
	}
	put(in.CredentialRevision)
	if in.Certificate != "" { // Instances without TLS keep the marks that they have.
		put(in.Certificate)
	}
	return version + "-" + hex.EncodeToString(h.Sum(nil)[:8])
}
