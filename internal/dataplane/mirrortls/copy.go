package mirrortls

import (
	"crypto/rand"
	mathrand "math/rand/v2"
	"slices"

	utls "github.com/refraction-networking/utls"
)

// apply makes c send a copy of the ClientHello in message, with new random values and keys and
// without anything of an earlier session.
func apply(c *utls.UConn, message []byte) (*keys, error) {
	h, err := parseHello(message)
	if err != nil {
		return nil, err
	}

	// utls expects a whole TLS record. It ignores the record's length, and takes the record's
	// version as the lowest TLS version. It keeps pointers into the record.
	record := slices.Concat([]byte{recordHandshake, 3, 1, 0, 0}, message)
	spec, err := (&utls.Fingerprinter{AllowBluntMimicry: true}).RawClientHello(record)
	if err != nil {
		return nil, err
	}

	k := &keys{}
	var extensions []utls.TLSExtension
	for i, e := range spec.Extensions {
		switch e := e.(type) {
		case *utls.KeyShareExtension:
			k, err = generateKeys(e.KeyShares, parseShares(h.extensions[i].data))
		case *utls.SignatureAlgorithmsExtension:
			renewGREASE(e.SupportedSignatureAlgorithms)
		case *utls.GREASEEncryptedClientHelloExtension:
			err = correctECH(e, len(message))
		case *utls.RenegotiationInfoExtension:
			e.Renegotiation = utls.RenegotiateFreelyAsClient
		}

		if err != nil {
			return nil, err
		}
		if !resumes(h.extensions[i].id) {
			extensions = append(extensions, e)
		}
	}

	if h.shuffles() {
		shuffle(extensions)
	}
	spec.Extensions = extensions
	if err := c.ApplyPreset(spec); err != nil {
		return nil, err
	}
	if len(h.sessionID) == 0 {
		c.HandshakeState.Hello.SessionId = nil
	}
	return k, nil
}

// renewGREASE replaces the GREASE values among the signature algorithms with new random values,
// because equal values would tell a site that two exits belong together. utls does the same for the
// other lists.
func renewGREASE(algorithms []utls.SignatureScheme) {
	for i, algorithm := range algorithms {
		if isGREASE(uint16(algorithm)) {
			algorithms[i] = 0x0a0a + 0x1010*mathrand.N[utls.SignatureScheme](16)
		}
	}
}

// correctECH repairs the Encrypted Client Hello (ECH) extension that utls has built from a
// client's, so that its key looks real. It rejects an extension whose payload is too short.
func correctECH(e *utls.GREASEEncryptedClientHelloExtension, helloSize int) error {
	if int(e.CandidatePayloadLens[0]) > helloSize {
		// The payload was shorter than its authentication tag, so the length that utls got by
		// subtracting the tag has wrapped around.
		return errMalformed
	}

	if len(e.EncapsulatedKey) == 32 {
		// utls has filled the key with random bytes, but a real X25519 public key never has its
		// highest bit set.
		e.EncapsulatedKey[31] &= 0x7f
	}
	return nil
}

// shuffle orders extensions at random, except for those that Chromium keeps at the start and the end.
func shuffle(extensions []utls.TLSExtension) {
	var movable []int
	for i, e := range extensions {
		switch e.(type) {
		case *utls.UtlsGREASEExtension, *utls.UtlsPaddingExtension:
		default:
			movable = append(movable, i)
		}
	}

	mathrand.Shuffle(len(movable), func(i, j int) {
		extensions[movable[i]], extensions[movable[j]] = extensions[movable[j]], extensions[movable[i]]
	})
}

// prepareRenegotiation changes the hello that c sends if the site asks for another handshake. utls
// would repeat the random value, accept any cipher suite of the client, and keep the signaling
// suite, which RFC 5746 allows only in the first hello.
func prepareRenegotiation(c *utls.UConn, accepted []uint16) {
	next := c.HandshakeState.Hello
	next.Random = make([]byte, len(next.Random))
	_, _ = rand.Read(next.Random) // it never fails
	next.CipherSuites = slices.DeleteFunc(slices.Clone(next.CipherSuites), func(id uint16) bool {
		return !slices.Contains(accepted, id)
	})
	if !slices.ContainsFunc(c.Extensions, isRenegotiationInfo) {
		c.Extensions = append(c.Extensions, &utls.RenegotiationInfoExtension{
			Renegotiation: utls.RenegotiateFreelyAsClient,
		})
	}
}

func isRenegotiationInfo(e utls.TLSExtension) bool {
	_, is := e.(*utls.RenegotiationInfoExtension)
	return is
}
