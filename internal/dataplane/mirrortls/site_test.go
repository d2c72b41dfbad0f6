package mirrortls

import (
	"crypto/cipher"
	"crypto/ecdh"
	"crypto/ecdsa"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"io"
	"net"
	"slices"
)

// scriptedSite is a server for TLS 1.3 that does what crypto/tls never would. It checks nothing
// that the client sends.
type scriptedSite struct {
	// extensions are the encrypted ones, and compress replaces the body of the Certificate message
	// with a CompressedCertificate's.
	extensions []byte
	compress   func(certificates []byte) []byte
	// unencrypted is the number of messages that it sends in the record of its ServerHello.
	unencrypted int
	// afterwards runs after the handshake.
	afterwards func(*sealer)
}

// must is for errors that only a mistake in the test can cause.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func prefixed(size int, parts ...[]byte) []byte {
	content := slices.Concat(parts...)
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(content)))[4-size:], content...)
}

func framed(kind byte, parts ...[]byte) []byte { return append([]byte{kind}, prefixed(3, parts...)...) }

func inRecord(kind byte, parts ...[]byte) []byte {
	return append([]byte{kind, 3, 3}, prefixed(2, parts...)...)
}

func expandLabel(secret []byte, label string, context []byte, size byte) []byte {
	info := slices.Concat([]byte{0, size}, prefixed(1, []byte("tls13 "+label)), prefixed(1, context))
	return must(hkdf.Expand(sha256.New, secret, string(info), int(size)))
}

func digest(parts ...[]byte) []byte {
	sum := sha256.Sum256(slices.Concat(parts...))
	return sum[:]
}

func nextSecret(secret, input []byte) []byte {
	return must(hkdf.Extract(sha256.New, input, expandLabel(secret, "derived", digest(), 32)))
}

// sealer writes encrypted records.
type sealer struct {
	out      io.Writer
	secret   []byte
	aead     cipher.AEAD
	sequence uint64
}

func (s *sealer) setSecret(secret []byte) {
	s.secret = secret
	s.aead = must(newGCM(expandLabel(secret, "key", nil, 16)))
	s.sequence = 0
}

func (s *sealer) send(kind byte, content []byte) {
	for part := range slices.Chunk(content, 300) {
		nonce := expandLabel(s.secret, "iv", nil, 12)
		binary.BigEndian.PutUint64(nonce[4:], binary.BigEndian.Uint64(nonce[4:])^s.sequence)
		s.sequence++
		inner := slices.Concat(part, []byte{kind, 0, 0})
		header := inRecord(recordData, inner, make([]byte, s.aead.Overhead()))[:recordHeader]
		s.out.Write(slices.Concat(header, s.aead.Seal(nil, nonce, inner, header)))
	}
}

func (s *sealer) updateKey() {
	s.send(recordHandshake, framed(24, []byte{1}))
	s.setSecret(expandLabel(s.secret, "traffic upd", nil, 32))
}

func (s scriptedSite) serve(c net.Conn) {
	clientHello := readHello(c)
	h := must(parseHello(clientHello))
	shares := parseShares(h.extensions[indexOf(h.extensions, keyShares)].data)
	key := must(ecdh.X25519().GenerateKey(rand.Reader))
	shared := must(key.ECDH(must(ecdh.X25519().NewPublicKey(shares[indexOf(shares, 29)].data))))
	serverHello := framed(messageServerHello, []byte{3, 3}, digest(shared),
		prefixed(1, h.sessionID), []byte{0x13, 1, 0},
		prefixed(2, []byte{0, supportedVersions, 0, 2, 3, 4, 0, keyShares, 0, 36, 0, 29, 0, 32},
			key.PublicKey().Bytes()))
	zeros := make([]byte, 32)
	secret := nextSecret(must(hkdf.Extract(sha256.New, zeros, nil)), shared)
	out := &sealer{out: c}
	out.setSecret(expandLabel(secret, "s hs traffic", digest(clientHello, serverHello), 32))

	certificates := slices.Concat([]byte{0}, prefixed(3, prefixed(3, siteCertificate.Certificate[0]), []byte{0, 0}))
	messages := [][]byte{
		clientHello, serverHello, framed(8, prefixed(2, s.extensions)),
		framed(messageCertificate, certificates),
	}
	if s.compress != nil {
		messages[3] = framed(messageCompressedCertificate, s.compress(certificates))
	}
	signed := digest(slices.Repeat([]byte{' '}, 64),
		[]byte("TLS 1.3, server CertificateVerify\x00"), digest(messages...))
	signature := must(ecdsa.SignASN1(rand.Reader, siteCertificate.PrivateKey.(*ecdsa.PrivateKey), signed))
	messages = append(messages, framed(15, []byte{4, 3}, prefixed(2, signature)))
	// an HMAC
	messages = append(messages,
		framed(20, must(hkdf.Extract(sha256.New, digest(messages...), expandLabel(out.secret, "finished", nil, 32)))))
	c.Write(inRecord(recordHandshake, messages[1:2+s.unencrypted]...))
	out.send(recordHandshake, slices.Concat(messages[2+s.unencrypted:]...))

	out.setSecret(expandLabel(nextSecret(secret, zeros), "s ap traffic", digest(messages...), 32))
	if s.afterwards != nil {
		s.afterwards(out)
	}
	out.send(recordData, []byte(page))
	io.Copy(io.Discard, c)
}
