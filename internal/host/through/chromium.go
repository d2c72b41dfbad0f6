package through

import (
	"bytes"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"slices"
	"strings"
)

// ChromiumArgs returns the flags, separated by spaces, with which Chromium uses the proxy at a URL
// without credentials and trusts the given CAs of inspection.
//
// Chromium accepts any chain in which a listed key appears. The list names the CA, with which every
// gateway ends its chain, so it holds for all replicas and after an intermediate is renewed.
func ChromiumArgs(proxy string, published []*x509.Certificate) string {
	// By default, Chromium connects directly to loopback and link-local addresses.
	args := "--proxy-server=" + proxy + " --proxy-bypass-list=<-loopback>"
	// WebRTC would send UDP directly, and so show a page the host's address. The headless shell
	// reads only the second flag.
	args += " --webrtc-ip-handling-policy=disable_non_proxied_udp --force-webrtc-ip-handling-policy=disable_non_proxied_udp"

	var hashes []string
	for _, c := range published {
		// The parent of a CA is left out, because it can appear in the chains of other sites, whose
		// errors would then be ignored.
		if slices.ContainsFunc(published, func(other *x509.Certificate) bool { return isParent(c, other) }) {
			continue
		}
		hash := sha256.Sum256(c.RawSubjectPublicKeyInfo)
		hashes = append(hashes, base64.StdEncoding.EncodeToString(hash[:]))
	}

	if len(hashes) == 0 {
		return args
	}
	return args + " --ignore-certificate-errors-spki-list=" + strings.Join(hashes, ",")
}

func isParent(parent, child *x509.Certificate) bool {
	return !bytes.Equal(parent.RawSubjectPublicKeyInfo, child.RawSubjectPublicKeyInfo) &&
		child.CheckSignatureFrom(parent) == nil
}
