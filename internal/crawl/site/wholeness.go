package site

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// Wholeness is what the content of a body shows about whether it has been cut.
type Wholeness uint8

// These are the results of WholenessOf.
const (
	// MayBeCut is for a content that has no recognizable end.
	MayBeCut Wholeness = iota
	// Whole is for a compressed stream, an HTML page or a JSON document that has its end.
	Whole
	// Cut is for a compressed stream that lacks its end.
	Cut
)

// WholenessOf examines a body that has ended with its connection, so that no framing shows whether it
// is whole. sent is all that has arrived.
func WholenessOf(response *message.Head, sent []byte) Wholeness {
	if !isCompressed(response) {
		if hasEnd(response, sent) {
			return Whole
		}
		return MayBeCut
	}

	for _, limit := range expectLimits {
		release := reserve(limit)
		content, whole := decodeWhole(response, sent, limit)
		release()

		switch {
		case whole && len(sent) > 0:
			return Whole
		case whole, content == nil: // There is no stream, or it is not in the coding that was announced.
			return MayBeCut
		case len(content) < limit:
			return Cut
		}
	}
	return MayBeCut
}

// isCompressed reports whether the response names one content coding, which this package can decode.
func isCompressed(response *message.Head) bool {
	return decoderFor(strings.ToLower(valueOf(response, "Content-Encoding"))) != nil
}

// hasEnd reports whether content is HTML with its closing tag, or a whole JSON object or array.
func hasEnd(response *message.Head, content []byte) bool {
	content = bytes.TrimSpace(content)
	if IsHTML(response) {
		const room = 1 << 10 // Caches and frameworks append comments.
		return containsFold(string(content[max(len(content)-room, 0):]), "</html>")
	}
	return len(content) > 0 && slices.Contains([]byte("{["), content[0]) && json.Valid(content)
}
