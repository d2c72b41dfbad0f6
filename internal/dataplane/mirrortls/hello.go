package mirrortls

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"slices"

	"golang.org/x/crypto/cryptobyte"
)

// These are the IDs of the TLS extensions that need special handling.
const (
	serverName          = 0
	supportedGroups     = 10
	pointFormats        = 11
	signatureAlgorithms = 13
	padding             = 21
	extendedSecret      = 23
	sessionTicket       = 35
	preSharedKey        = 41
	earlyData           = 42
	supportedVersions   = 43
	cookie              = 44
	keyShares           = 51
	oldALPS             = 17513
	newALPS             = 17613
	encryptedHello      = 0xfe0d
	renegotiationInfo   = 0xff01
)

// The length of a handshake message's header, and the types in its first byte.
const (
	messageHeader                = 4
	messageClientHello           = 1
	messageServerHello           = 2
	messageCertificate           = 11
	messageCompressedCertificate = 25
)

var errMalformed = errors.New("the hello is malformed")

// hello is a parsed ClientHello. Its slices point into the bytes that it was parsed from.
type hello struct {
	version     uint16
	sessionID   cryptobyte.String
	suites      cryptobyte.String
	compression cryptobyte.String
	extensions  []extension
}

type extension struct {
	id   uint16
	data cryptobyte.String
}

func parseHello(message []byte) (*hello, error) {
	var h hello
	s := cryptobyte.String(message)
	ok := s.Skip(messageHeader) && message[0] == messageClientHello && s.ReadUint16(&h.version) && s.Skip(32) &&
		s.ReadUint8LengthPrefixed(&h.sessionID) && s.ReadUint16LengthPrefixed(&h.suites) &&
		s.ReadUint8LengthPrefixed(&h.compression)
	if !ok {
		return nil, errMalformed
	}

	var err error
	h.extensions, err = parseExtensions(s)
	return &h, err
}

// parseExtensions reads the end of a ClientHello or ServerHello.
func parseExtensions(s cryptobyte.String) ([]extension, error) {
	var list cryptobyte.String
	if !s.Empty() && !s.ReadUint16LengthPrefixed(&list) {
		return nil, errMalformed
	}

	extensions := make([]extension, 0, 24)
	for !list.Empty() {
		var e extension
		if !list.ReadUint16(&e.id) || !list.ReadUint16LengthPrefixed(&e.data) {
			return nil, errMalformed
		}
		extensions = append(extensions, e)
	}
	return extensions, nil
}

func indexOf(extensions []extension, id uint16) int {
	return slices.IndexFunc(extensions, func(e extension) bool { return e.id == id })
}

func (h *hello) has(id uint16) bool { return indexOf(h.extensions, id) >= 0 }

// isGREASE reports whether v is one of the values of RFC 8701, which a client chooses at random.
func isGREASE(v uint16) bool { return v&0x0f0f == 0x0a0a && v>>8 == v&0xff }

// resumes reports whether an extension belongs to an earlier handshake with the gateway, and so
// must not reach a site.
func resumes(id uint16) bool { return id == preSharedKey || id == earlyData || id == cookie }

// shuffles reports whether the client orders its extensions at random for each connection, as
// Chromium does since version 110. Chromium omits the ALPS extension when it does not offer HTTP/2.
// Earlier versions, and clients that imitate them, have the fixed order of BoringSSL.
func (h *hello) shuffles() bool {
	greased := len(h.extensions) > 0 && isGREASE(h.extensions[0].id)
	chromium := h.has(oldALPS) || h.has(newALPS) || greased && h.has(encryptedHello)
	first := indexOf(h.extensions, extendedSecret)
	for i, id := range []uint16{renegotiationInfo, supportedGroups, pointFormats, sessionTicket} {
		if indexOf(h.extensions, id) != first+1+i {
			return chromium
		}
	}
	return false
}

// ID returns a digest of a ClientHello that is equal for all connections of one client, whatever
// their server names. It is never empty.
func ID(message []byte) string {
	stable := message
	if h, err := parseHello(message); err == nil {
		stable = h.stableParts()
	}
	digest := sha256.Sum256(stable)
	return string(digest[:])
}

// stableParts encodes the parts of the ClientHello that do not differ between the connections of
// one client.
func (h *hello) stableParts() []byte {
	extensions := slices.DeleteFunc(slices.Clone(h.extensions), func(e extension) bool {
		return isGREASE(e.id) || resumes(e.id) || e.id == padding || e.id == serverName
	})
	if h.shuffles() {
		slices.SortFunc(extensions, func(a, b extension) int { return cmp.Compare(a.id, b.id) })
	}

	out := make([]byte, 0, 512)
	add := func(id uint16, data []byte) {
		out = binary.BigEndian.AppendUint16(out, id)
		out = binary.AppendUvarint(out, uint64(len(data)))
		out = append(out, data...)
	}
	add(h.version, withoutGREASE(h.suites))
	add(0, h.compression)
	for _, e := range extensions {
		add(e.id, e.stableData())
	}
	return out
}

func (e extension) stableData() []byte {
	switch e.id {
	case sessionTicket, encryptedHello:
		return nil
	case supportedGroups, signatureAlgorithms:
		return withoutGREASE(e.data)
	case supportedVersions:
		return withoutGREASE(e.data[min(1, len(e.data)):])
	case keyShares:
		var groups []byte
		for _, s := range parseShares(e.data) {
			groups = binary.BigEndian.AppendUint16(groups, s.id)
		}
		return withoutGREASE(groups)
	}
	return e.data
}

// parseShares returns the groups and keys of a client's key_share extension, whose list is encoded
// like the list of extensions.
func parseShares(data []byte) []extension {
	shares, _ := parseExtensions(data)
	return shares
}

// withoutGREASE copies a list of 16-bit values, and replaces the GREASE values with zero.
func withoutGREASE(list []byte) []byte {
	list = slices.Clone(list)
	for pair := range slices.Chunk(list, 2) {
		if len(pair) == 2 && isGREASE(binary.BigEndian.Uint16(pair)) {
			clear(pair)
		}
	}
	return list
}
