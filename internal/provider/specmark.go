package provider

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"regexp"
	"strings"
)

// SpecVersion is the format version of newly computed spec hashes (see SpecMark).
const SpecVersion = "v2"

// SpecInput holds the settings of a Proxy that determine how its instance behaves. The provider's
// configuration is deliberately left out, so that editing it, for example its catalogue of images,
// does not replace instances.
type SpecInput struct {
	UID       string
	Placement Placement
	Port      int32
	// Template is the cloud-init before its variables are filled in.
	Template string
	// Values are the variables that Template uses, by name. Only spec hashes of version v1 depend
	// on them.
	Values map[string]string
	// CredentialRevision is empty if the Proxy has no credentials. It is a constant if the provider
	// implements CredentialUpdater and the template does not use the credentials, so that a
	// rotation does not change the hash.
	CredentialRevision string
	// Certificate is empty without spec.tls.
	Certificate string
}

// SpecMark returns the spec hash of in: the version and 16 hex digits of an HMAC. The key is the
// UID, so that comparing the hashes of two Proxies reveals nothing about their specs. Because the
// UID is not secret, only the revision of the credentials is hashed. Otherwise anyone who can read
// the hash could test guessed passwords against it.
func SpecMark(in SpecInput) string { return specMark(SpecVersion, in, nil) }

var specMarkForm = regexp.MustCompile(`^v[0-9]+-.+$`)

// ValidSpecMark reports whether mark has the format of a spec hash of any version, including
// versions of newer operators.
func ValidSpecMark(mark string) bool { return specMarkForm.MatchString(mark) }

// SameSpec reports whether the spec hash mark was computed from in. It recomputes the hash in the
// version that mark has, so that upgrading the operator does not by itself make an instance
// outdated. A hash of an unknown version counts as a match: a newer operator wrote it, and this
// operator has no reason to replace the instance.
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
	// Each value is prefixed with its length, so that different inputs cannot concatenate to the
	// same bytes.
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
	if in.Certificate != "" { // Skipped when empty, so that the hashes of existing instances without TLS do not change.
		put(in.Certificate)
	}
	return version + "-" + hex.EncodeToString(h.Sum(nil)[:8])
}
