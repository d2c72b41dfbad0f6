package http2

import (
	"net/http"
	"net/textproto"
	"strconv"
	"strings"

	"golang.org/x/net/http/httpguts"
	framing "golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// maxFragments bounds the frames of one block of fields.
const maxFragments = 64

// headerBlock is a HEADERS or PUSH_PROMISE frame with its CONTINUATION frames.
type headerBlock struct {
	id uint32
	// last says that the block ends the stream.
	last        bool
	promised    bool
	hasPriority bool
	priority    framing.PriorityParam
	fields      []hpack.HeaderField
	// size is the decoded size of the block's header fields.
	size int
	// encoded counts the HPACK-encoded bytes of the header block that have been read.
	encoded int
	// fragments counts the frames of the header block that have been read.
	fragments int
	// tooLarge says that the decoded header fields exceed the size limit, in which case the list of
	// fields is incomplete.
	tooLarge bool
}

// fieldDecoder decodes HPACK header blocks from their frames, one block at a time.
type fieldDecoder struct {
	hpack *hpack.Decoder
	limit int
	block headerBlock
}

func (d *fieldDecoder) init(limit int) {
	d.limit = limit
	d.hpack = hpack.NewDecoder(defaultTableSize, d.add)
	d.hpack.SetMaxStringLength(2 * limit)
}

func (d *fieldDecoder) begin(b headerBlock) {
	b.fields = d.block.fields
	d.block = b
	d.hpack.SetEmitEnabled(true)
}

// add appends a decoded field to the block. It stops at the size limit, because in HPACK a few
// bytes can refer to a large field again and again.
func (d *fieldDecoder) add(f hpack.HeaderField) {
	b := &d.block
	b.size += int(f.Size())
	b.tooLarge = b.size > d.limit
	if b.tooLarge {
		d.hpack.SetEmitEnabled(false)
		return
	}
	b.fields = append(b.fields, f)
}

func (d *fieldDecoder) decode(fragment []byte, complete bool) error {
	d.block.fragments++
	d.block.encoded += len(fragment)
	if d.block.fragments > maxFragments || d.block.encoded > 2*d.limit {
		return violation{framing.ErrCodeEnhanceYourCalm, "a block of fields is too long"}
	}

	_, err := d.hpack.Write(fragment)
	if err == nil && complete {
		err = d.hpack.Close()
	}
	if err != nil {
		return violation{framing.ErrCodeCompression, "a block of fields cannot be decoded"}
	}
	return nil
}

// release drops the decoded header fields, so that an idle connection does not keep them in memory.
func (d *fieldDecoder) release() {
	const usual = 64
	clear(d.block.fields)
	d.block.fields = d.block.fields[:0]
	if cap(d.block.fields) > usual {
		d.block.fields = nil
	}
}

// split separates the pseudo-header fields at the beginning from the rest.
func (b *headerBlock) split() (pseudo, regular []hpack.HeaderField) {
	n := 0
	for n < len(b.fields) && b.fields[n].IsPseudo() {
		n++
	}
	return b.fields[:n], b.fields[n:]
}

// fieldOf converts a decoded field. It reports false for a field that could mean something else in
// HTTP/1.1, or that HTTP/2 does not allow.
func fieldOf(h hpack.HeaderField) (_ message.Field, valid bool) {
	f := message.Field{Name: h.Name, Value: textproto.TrimString(h.Value)}
	switch h.Name {
	case "connection", "proxy-connection", "keep-alive", "transfer-encoding", "upgrade":
		return f, false
	case "te":
		f.Kind = message.TE
		return f, f.Value == "trailers"
	case "host":
		f.Kind = message.Host
	case "content-length":
		f.Kind = message.Framing
	case "proxy-authorization", "proxy-authenticate", "proxy-authentication-info", "http2-settings":
		f.Kind = message.HopByHop
	}

	return f, httpguts.ValidHeaderFieldName(h.Name) &&
		strings.ToLower(h.Name) == h.Name && !strings.ContainsAny(h.Value, "\x00\r\n")
}

// takeLength sets h.Length from the content-length field f. Only the first such field is forwarded.
// It reports false if f is invalid, or differs from the first field.
func takeLength(h *message.Head, f *message.Field) bool {
	n, err := strconv.ParseUint(f.Value, 10, 62)
	if h.Length >= 0 {
		f.Kind = message.HopByHop
		return err == nil && int64(n) == h.Length
	}

	if err == nil {
		h.Length = int64(n)
	}
	return err == nil
}

func trailerOf(b *headerBlock) (trailer []message.Field, valid bool) {
	for _, h := range b.fields {
		f, valid := fieldOf(h)
		if !valid {
			return nil, false
		}
		trailer = append(trailer, f)
	}
	return trailer, b.last && !b.tooLarge
}

// requestOf converts a block of fields to a request that means the same in HTTP/1.1. Its authority
// becomes the first field, Host.
func requestOf(b *headerBlock) (h message.Head, style message.Style, valid bool) {
	pseudo, regular := b.split()
	h = message.Head{Length: message.Chunked, Fields: make([]message.Field, 1, len(regular)+2)}
	var scheme, authority string
	for i, f := range pseudo {
		var into *string
		switch f.Name {
		case ":method":
			into = &h.Method
		case ":scheme":
			into = &scheme
		case ":authority":
			into = &authority
		case ":path":
			into = &h.Target
		}

		if into == nil || *into != "" || f.Value == "" {
			return h, style, false
		}
		*into = f.Value
		style.Order[i] = f.Name[1]
	}

	for _, raw := range regular {
		f, valid := fieldOf(raw)
		switch {
		case !valid, f.Kind == message.Framing && !takeLength(&h, &f),
			f.Kind == message.Host && authority != "" && !strings.EqualFold(f.Value, authority):
			return h, style, false
		case f.Kind == message.Host:
			authority = f.Value
		default:
			h.Fields = append(h.Fields, f)
		}
	}

	h.Fields[0] = message.Field{Name: "Host", Value: authority, Kind: message.Host}
	if b.last && h.Length < 0 {
		h.Length = 0
	}

	located := h.Method == http.MethodConnect || scheme != "" && isTarget(h.Method, h.Target)
	return h, style, located && httpguts.ValidHeaderFieldName(h.Method) &&
		authority != "" && httpguts.ValidHostHeader(authority)
}

func isTarget(method, target string) bool {
	if !strings.HasPrefix(target, "/") {
		return target == "*" && method == http.MethodOptions
	}
	return !strings.ContainsFunc(target, func(r rune) bool { return r <= ' ' || r == 0x7f })
}

// responseOf converts a block of fields to the head of a response. It drops invalid fields and
// lengths, as the HTTP/1.1 reader does. The head's Length is the announced length, even if no body
// follows.
func responseOf(b *headerBlock) (h message.Head, valid bool) {
	pseudo, regular := b.split()
	if len(pseudo) != 1 || pseudo[0].Name != ":status" || len(pseudo[0].Value) != 3 || b.tooLarge {
		return h, false
	}

	const ownFields = 4 // room for the fields that the gateway adds
	h = message.Head{Length: message.Chunked, Fields: make([]message.Field, 0, len(regular)+ownFields)}
	h.Status, _ = strconv.Atoi(pseudo[0].Value)
	for _, raw := range regular {
		if f, valid := fieldOf(raw); valid && (f.Kind != message.Framing || takeLength(&h, &f)) {
			h.Fields = append(h.Fields, f)
		}
	}
	return h, h.Status >= http.StatusContinue && h.Status != http.StatusSwitchingProtocols
}
