package through

import (
	"encoding/pem"

	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// SystemRoots is empty, because Windows has no such file. Any user could create one below \etc.
func SystemRoots() []string { return nil }

const systemWgetrc = ""

// builtInRoots returns Mozilla's roots, which requests and Node use too. The store of Windows would
// not do, because it downloads a root only when it first verifies a certificate of it. Roots with a
// constraint are left out, because PEM cannot express one.
func builtInRoots() (certificates []string) {
	for root := range bundle.Roots() {
		if root.Constraint == nil {
			certificates = append(certificates,
				string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate})))
		}
	}
	return certificates
}
