package mirrortls

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/klauspost/compress/zstd"
	utls "github.com/refraction-networking/utls"
	"golang.org/x/crypto/chacha20poly1305"
	"golang.org/x/crypto/cryptobyte"
)

// These constants bound the memory for a site's compressed certificates.
const (
	// maxCertificates is the size of the largest certificate message that crypto/tls accepts. A
	// site could otherwise make utls allocate 16 MiB for a compressed certificate message.
	maxCertificates = 256 << 10
	// maxWindow is the zstd window that RFC 8878 recommends to support. A site could otherwise make
	// utls allocate 512 MiB for the window.
	maxWindow = 8 << 20
)

var errUnencrypted = errors.New("the site has sent a handshake message of TLS 1.3 without encryption")

// flight parses the site's handshake messages up to its certificates, because utls has no hook that
// runs early enough to choose a key or to refuse a compressed certificate. It only reads: utls
// still authenticates everything.
type flight struct {
	// chosen is called with the group of the site's key share.
	chosen func(utls.CurveID)
	suite  uint16
	// pending is the start of an incomplete handshake message.
	pending []byte
	// afterHello says that another message has followed the ServerHello.
	afterHello bool
	done       bool
	// aead is nil until the keys of TLS 1.3 are known.
	aead     cipher.AEAD
	iv       []byte
	sequence uint64
}

// add parses the next TLS record from the site, and may overwrite it. The buffer f.pending stays
// bounded, because utls stops reading once a handshake message is too large.
func (f *flight) add(record []byte) error {
	content := record[recordHeader:]
	switch {
	case f.done:
		return nil
	case record[0] == recordData && f.aead != nil:
		var err error
		if content, err = f.decrypt(record); err != nil {
			return err
		}
	case record[0] != recordHandshake || f.aead != nil:
		return nil
	}

	f.pending = append(f.pending, content...)
	for !f.done {
		var body cryptobyte.String
		rest := cryptobyte.String(f.pending)
		if !rest.Skip(1) || !rest.ReadUint24LengthPrefixed(&body) {
			break
		}
		if err := f.check(f.pending[0], body); err != nil {
			return err
		}
		f.pending = rest
	}
	return nil
}

func (f *flight) check(kind byte, body cryptobyte.String) error {
	if kind == messageServerHello && f.aead == nil {
		return f.readServerHello(body)
	}

	f.afterHello = true
	f.done = kind == messageCertificate || kind == messageCompressedCertificate
	if kind == messageCompressedCertificate {
		return checkCompressed(body)
	}
	return nil
}

func (f *flight) readServerHello(s cryptobyte.String) error {
	var sessionID cryptobyte.String
	if !s.Skip(2+32) || !s.ReadUint8LengthPrefixed(&sessionID) || !s.ReadUint16(&f.suite) || !s.Skip(1) {
		return errMalformed
	}

	extensions, err := parseExtensions(s)
	var group uint16
	if i := indexOf(extensions, keyShares); i >= 0 {
		extensions[i].data.ReadUint16(&group)
	}
	f.chosen(utls.CurveID(group))
	return err
}

// Write takes a line of the key log, and keeps only the secret of the site's handshake messages. An
// error ends the handshake.
func (f *flight) Write(line []byte) (int, error) {
	fields := bytes.Fields(line)
	if len(fields) != 3 || string(fields[0]) != "SERVER_HANDSHAKE_TRAFFIC_SECRET" {
		return len(line), nil
	}
	if f.afterHello || len(f.pending) > 0 {
		// The site has sent unencrypted handshake data after its ServerHello. utls would accept
		// that data as if it were encrypted (CVE-2025-61730).
		return 0, errUnencrypted
	}

	secret, err := hex.AppendDecode(nil, fields[2])
	if err != nil {
		return 0, errors.New("the key log is malformed")
	}
	return len(line), f.setSecret(secret)
}

// setSecret derives the keys as in section 7.3 of RFC 8446.
func (f *flight) setSecret(secret []byte) error {
	hash, keySize, newAEAD := sha256.New, byte(32), newGCM
	switch f.suite {
	case utls.TLS_AES_128_GCM_SHA256:
		keySize = 16
	case utls.TLS_AES_256_GCM_SHA384:
		hash = sha512.New384
	default:
		newAEAD = chacha20poly1305.New
	}

	expand := func(label string, size byte) ([]byte, error) {
		info := slices.Concat([]byte{0, size, byte(len(label))}, []byte(label), []byte{0}) //nolint:gosec // the labels are short
		return hkdf.Expand(hash, secret, string(info), int(size))
	}
	key, err := expand("tls13 key", keySize)
	if err != nil {
		return err
	}
	if f.iv, err = expand("tls13 iv", 12); err != nil {
		return err
	}
	f.aead, err = newAEAD(key)
	return err
}

func newGCM(key []byte) (cipher.AEAD, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCM(block)
}

// decrypt returns the handshake messages in a record. It fails only for a record that utls could
// not decrypt either.
func (f *flight) decrypt(record []byte) ([]byte, error) {
	nonce := binary.BigEndian.AppendUint64(slices.Clone(f.iv[:4]), binary.BigEndian.Uint64(f.iv[4:])^f.sequence)
	f.sequence++
	sealed := record[recordHeader:]
	inner, err := f.aead.Open(sealed[:0], nonce, sealed, record[:recordHeader])
	if err != nil {
		return nil, err
	}
	if content, isHandshake := bytes.CutSuffix(bytes.TrimRight(inner, "\x00"), []byte{recordHandshake}); isHandshake {
		return content, nil
	}
	return nil, nil
}

// checkCompressed refuses a CompressedCertificate message (RFC 8879) that would take too much memory.
func checkCompressed(s cryptobyte.String) error {
	var (
		algorithm uint16
		size      uint32
		data      cryptobyte.String
	)
	if !s.ReadUint16(&algorithm) || !s.ReadUint24(&size) || !s.ReadUint24LengthPrefixed(&data) {
		return errors.New("the site's compressed certificates are malformed")
	}
	if size > maxCertificates {
		return fmt.Errorf("the site's compressed certificates have %d bytes", size)
	}
	if utls.CertCompressionAlgo(algorithm) != utls.CertCompressionZstd {
		return nil
	}

	// Each zstd frame declares its own window size, so the data must be decoded to check them all.
	decoder, err := zstd.NewReader(bytes.NewReader(data),
		zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindow))
	if err != nil {
		return err
	}
	defer decoder.Close()

	n, err := io.Copy(io.Discard, io.LimitReader(decoder, int64(size)+1))
	if err != nil || n != int64(size) {
		return errors.New("the site's compressed certificates are malformed, or need too large a window")
	}
	return nil
}
