// Package http1 parses and forwards HTTP/1 messages without changing them. net/http cannot do that:
// it sorts and re-cases fields, and it rejects request targets such as /sale-50%-off.
//
// The parser accepts what is unambiguous, such as bare line feeds and folded lines, and writes it
// out in the standard form. It rejects every request whose length two programs could read
// differently. Such a response is read as browsers read it, is passed on with one clear length, and
// is the last on its connection.
package http1

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

// These are the errors of parsing an HTTP/1 message. Their texts never repeat the input.
var (
	ErrMalformed = errors.New("the message is not valid HTTP/1.1")
	ErrFraming   = errors.New("the length of the message is invalid or ambiguous")
	ErrTooLarge  = errors.New("the header is too large")
	// ErrNoStatusLine is an ErrMalformed for data that does not even begin like a response.
	ErrNoStatusLine = fmt.Errorf("%w", ErrMalformed)
	// ErrHTTP2 is an ErrNoStatusLine for a frame with which an HTTP/2 server begins or ends a
	// connection.
	ErrHTTP2 = fmt.Errorf("%w", ErrNoStatusLine)
)

// Head is the head of an HTTP/1 message. It can be reused for the next message.
type Head struct {
	message.Head
	// HTTP10 says that the sender speaks HTTP/1.0.
	HTTP10 bool
	// Close says that the connection cannot carry another message.
	Close bool
	// Size is the number of bytes that the head took.
	Size int
}

// ReadRequest reads a request head of at most limit bytes. It returns one of this package's parsing
// errors, or an error of the connection.
func (h *Head) ReadRequest(c *wire.Conn, limit int) error {
	text, err := readHead(c, limit, plausibleRequest)
	if err != nil {
		return err
	}

	line, rest := cutLine(strings.TrimLeft(text, "\r\n"))
	*h = Head{Fields: h.Fields[:0], Size: len(text)}
	if !h.parseRequestLine(line) {
		return ErrMalformed
	}
	if err := h.parseFields(rest, rejectInvalid); err != nil {
		return err
	}
	return h.interpretRequest()
}

// ReadResponse reads the head of one response, which can be an interim one, to a request with the
// given method.
func (h *Head) ReadResponse(c *wire.Conn, method string, limit int) error {
	text, err := readHead(c, limit, plausibleResponse)
	if errors.Is(err, ErrMalformed) {
		if beginsHTTP2(c.Buffered()) {
			return ErrHTTP2
		}
		return ErrNoStatusLine
	}
	if err != nil {
		return err
	}

	line, rest := cutLine(strings.TrimLeft(text, "\r\n"))
	*h = Head{Fields: h.Fields[:0], Size: len(text)}
	if !h.parseStatusLine(line) {
		return ErrNoStatusLine
	}

	t := dropInvalid
	if method == "CONNECT" {
		t = rejectColonless
	}
	if err := h.parseFields(rest, t); err != nil {
		return err
	}
	if method == "CONNECT" && h.Status/100 == 2 {
		return nil // the tunnel follows, whatever the fields say (RFC 9110, section 9.3.6)
	}
	return h.interpretResponse(method)
}

// Complete reports whether data contains a whole head.
func Complete(data []byte) bool { return headEnd(bytes.TrimLeft(data, "\r\n"), 0) > 0 }

// headEnd returns the position after the first empty line, or 0. It looks only at line feeds from
// position from on.
func headEnd(data []byte, from int) int {
	for {
		i := bytes.IndexByte(data[from:], '\n')
		if i < 0 {
			return 0
		}
		from += i + 1
		if before := data[:from-1]; bytes.HasSuffix(before, []byte("\n")) || bytes.HasSuffix(before, []byte("\n\r")) {
			return from
		}
	}
}

// readHead returns the text up to and including the first empty line after the start line. It fails
// as soon as the data is not plausible, so that a peer that speaks another protocol does not have
// to wait for a timeout.
func readHead(c *wire.Conn, limit int, plausible func([]byte) bool) (string, error) {
	const (
		maxBlank = 8   // line breaks may precede a message (RFC 9112, section 2.2)
		checked  = 512 // bounds the plausibility checks for a peer that sends one byte at a time
	)
	for scanned := 0; ; {
		data := c.Buffered()
		start := bytes.TrimLeft(data, "\r\n")
		blank := len(data) - len(start)
		end := headEnd(start, scanned)
		switch {
		case blank > maxBlank:
			return "", ErrMalformed
		case end > 0 && blank+end <= limit:
			text := string(data[:blank+end])
			c.Discard(len(text))
			return text, nil
		case len(data) >= limit:
			return "", ErrTooLarge
		case len(start) > 0 && scanned < checked && !plausible(start):
			return "", ErrMalformed
		}

		scanned = len(start)
		if err := c.Fill(); err != nil {
			return "", err
		}
	}
}

func plausibleRequest(data []byte) bool {
	line, _, complete := bytes.Cut(data, []byte("\n"))
	if complete {
		return new(Head).parseRequestLine(strings.TrimSuffix(string(line), "\r"))
	}
	return tokenByte[data[0]]
}

func plausibleResponse(data []byte) bool {
	const prefix = "HTTP/"
	n := min(len(data), len(prefix))
	return strings.EqualFold(prefix[:n], string(data[:n]))
}

// beginsHTTP2 reports whether data begins with the header of a short SETTINGS or GOAWAY frame (RFC
// 9113, section 4.1).
func beginsHTTP2(data []byte) bool {
	const settings, goAway = 4, 7
	return len(data) >= 9 && data[0] == 0 && (data[3] == settings || data[3] == goAway) &&
		string(data[5:9]) == "\x00\x00\x00\x00"
}

func cutLine(text string) (line, rest string) {
	line, rest, _ = strings.Cut(text, "\n")
	return strings.TrimSuffix(line, "\r"), rest
}

func (h *Head) parseRequestLine(line string) bool {
	method, rest, _ := strings.Cut(line, " ")
	target, version, _ := strings.Cut(strings.TrimLeft(rest, " "), " ")
	for i := range len(target) {
		if target[i] < ' ' || target[i] == 0x7f {
			return false
		}
	}
	h.Method, h.Target = method, target
	return isToken(method) && target != "" && h.parseVersion(strings.Trim(version, " "))
}

func (h *Head) parseStatusLine(line string) bool {
	version, rest, _ := strings.Cut(line, " ")
	rest = strings.TrimLeft(rest, " ")
	reason := strings.TrimLeft(rest, "0123456789") // IIS sends codes such as 403.6
	code := rest[:len(rest)-len(reason)]
	status, err := strconv.Atoi(code)
	h.Status = status
	h.Reason = madeSafe(strings.TrimPrefix(reason, " "))
	if version == "HTTP/2" || version == "HTTP/2.0" { // some reverse proxies repeat the version of their own upstream
		version = "HTTP/1.1"
	}
	return err == nil && len(code) == 3 && status >= 100 && h.parseVersion(strings.ToUpper(version))
}

func (h *Head) parseVersion(version string) bool {
	minor, ok := strings.CutPrefix(version, "HTTP/1.")
	h.HTTP10 = minor == "0"
	return ok && len(minor) == 1 && minor[0] >= '0' && minor[0] <= '9'
}

// IsGarbled reports whether err says that the peer has sent something that cannot be passed on.
func IsGarbled(err error) bool {
	return errors.Is(err, ErrMalformed) || errors.Is(err, ErrFraming) ||
		errors.Is(err, ErrTooLarge) || errors.Is(err, errNotRelayable)
}
