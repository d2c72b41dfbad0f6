package http1

import (
	"strconv"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// maxConnectionOptions bounds the names in Connection fields, each of which is compared with every
// field.
const maxConnectionOptions = 64

// interpretRequest sets Length and Close from the fields.
func (h *Head) interpretRequest() error {
	h.Length = message.UntilClose
	hosts := 0
	for i := range h.Fields {
		switch f := &h.Fields[i]; f.Kind {
		case message.Host:
			hosts++
		case message.Framing:
			if err := h.frame(f); err != nil {
				return err
			}
		default:
		}
	}

	if hosts > 1 {
		return ErrMalformed
	}
	if h.Length == message.UntilClose {
		h.Length = 0
	}
	return h.interpretConnection()
}

// interpretConnection sets Close if the sender asks for it, and marks the fields that Connection
// names as hop-by-hop.
func (h *Head) interpretConnection() error {
	options, keepAlive := 0, false
	for i := range h.Fields {
		if h.Fields[i].Kind != message.Connection {
			continue
		}

		for option := range strings.SplitSeq(h.Fields[i].Value, ",") {
			options++
			if options > maxConnectionOptions {
				return ErrTooLarge
			}
			option = trim(option)
			h.Close = h.Close || strings.EqualFold(option, "close")
			keepAlive = keepAlive || strings.EqualFold(option, "keep-alive")
			h.markHopByHop(option)
		}
	}

	h.Close = h.Close || h.HTTP10 && !keepAlive
	return nil
}

// markHopByHop marks the fields with that name as hop-by-hop. It leaves Host and the framing field
// alone, because without them the next hop would read a different message.
func (h *Head) markHopByHop(name string) {
	for i := range h.Fields {
		if f := &h.Fields[i]; f.Kind == message.EndToEnd && f.Is(name) {
			f.Kind = message.HopByHop
		}
	}
}

// frame sets h.Length from the framing field f. The same length may be repeated, and is then
// forwarded only once.
func (h *Head) frame(f *message.Field) error {
	first := h.Length == message.UntilClose
	if f.Is("Transfer-Encoding") {
		if !first || h.HTTP10 || !hasValue(f, "chunked") {
			return ErrFraming
		}
		h.Length = message.Chunked
		return nil
	}

	for item := range strings.SplitSeq(f.Value, ",") {
		n, err := strconv.ParseUint(trim(item), 10, 62)
		length := int64(n)
		if err != nil || h.Length != message.UntilClose && h.Length != length {
			return ErrFraming
		}
		h.Length = length
	}

	if !first {
		f.Kind = message.HopByHop
	} else if strings.Contains(f.Value, ",") {
		f.SetValue(strconv.FormatInt(h.Length, 10))
	}
	return nil
}

// hasValue compares the value with an ASCII token. The lengths are compared because EqualFold takes
// the Kelvin sign for a k.
func hasValue(f *message.Field, token string) bool {
	return len(f.Value) == len(token) && strings.EqualFold(f.Value, token)
}

func (h *Head) interpretResponse(method string) error {
	if err := h.frameResponse(); err != nil {
		return err
	}

	if method == "HEAD" || h.Status < 200 || h.Status == 204 || h.Status == 304 {
		// A peer that announces a body where none is allowed may also send it, in place of the next
		// response.
		h.Close = h.Close || h.Status == 204 && h.Length != 0 && h.Length != message.UntilClose
		h.Length = 0
	}
	h.Close = h.Close || h.Length == message.UntilClose
	return h.interpretConnection()
}

// frameResponse sets Length, and leaves at most one field of the kind Framing. Chunked encoding
// takes precedence over Content-Length (RFC 9112, section 6.3), and values that mean nothing are
// dropped. Only Content-Length values that differ are an error, as in browsers.
func (h *Head) frameResponse() error {
	h.Length = message.UntilClose
	for i := range h.Fields {
		if f := &h.Fields[i]; f.Kind == message.Framing && f.Is("Transfer-Encoding") && f.Lists("chunked") {
			h.frameByChunks(f)
			return nil
		}
	}

	for i := range h.Fields {
		switch f := &h.Fields[i]; {
		case f.Kind != message.Framing:
		case f.Is("Content-Length") && isLength(f.Value):
			if err := h.frame(f); err != nil {
				return err
			}
		default:
			f.Kind = message.HopByHop
			h.Close = true
		}
	}
	return nil
}

// frameByChunks makes coding the only framing field of a response.
func (h *Head) frameByChunks(coding *message.Field) {
	h.Length = message.Chunked
	h.Close = h.Close || h.HTTP10
	compressed := false
	for i := range h.Fields {
		f := &h.Fields[i]
		if f.Kind != message.Framing {
			continue
		}

		compressed = compressed || f.Is("Transfer-Encoding") && f.Lists("gzip")
		if f != coding {
			f.Kind = message.HopByHop
			h.Close = true
		}
	}

	switch {
	case compressed: // the client must still decompress the body
		coding.SetValue("gzip, chunked")
	case hasValue(coding, "chunked"):
		return
	default:
		coding.SetValue("chunked")
	}
	h.Close = true
}

// isLength reports whether the first item of a comma-separated Content-Length value is a valid length.
func isLength(value string) bool {
	first, _, _ := strings.Cut(value, ",")
	_, err := strconv.ParseUint(trim(first), 10, 62)
	return err == nil
}
