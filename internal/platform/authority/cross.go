package authority

import (
	"bytes"
	"crypto/x509"
	"slices"
)

// separateCrosses returns the cross-certificates, and all others. A client that had a
// cross-certificate in its bundle could prefer it to the original, and then miss its issuer.
func separateCrosses(all []*x509.Certificate) (others, crosses []*x509.Certificate) {
	for _, c := range all {
		isOriginal := func(o *x509.Certificate) bool { return selfIssued(o) && sameCA(o, c) }
		if !selfIssued(c) && slices.ContainsFunc(all, isOriginal) {
			crosses = append(crosses, c)
		} else {
			others = append(others, c)
		}
	}
	return others, crosses
}

// chainOf returns the signer, or else its first cross-certificate, in DER form. There is no use in
// returning more than one of them, because OpenSSL tries only the first.
func chainOf(signer *x509.Certificate, crosses, published []*x509.Certificate) [][]byte {
	i := slices.IndexFunc(crosses, func(c *x509.Certificate) bool { return sameCA(c, signer) })
	if i < 0 {
		return [][]byte{signer.Raw}
	}

	// Chromium under epx run looks for the key of its CA in the chain.
	for _, issuer := range published {
		if crosses[i].CheckSignatureFrom(issuer) == nil {
			return [][]byte{crosses[i].Raw, issuer.Raw}
		}
	}
	return [][]byte{crosses[i].Raw}
}

func selfIssued(c *x509.Certificate) bool { return bytes.Equal(c.RawIssuer, c.RawSubject) }

func sameCA(a, b *x509.Certificate) bool {
	return bytes.Equal(a.RawSubject, b.RawSubject) && bytes.Equal(a.RawSubjectPublicKeyInfo, b.RawSubjectPublicKeyInfo)
}
