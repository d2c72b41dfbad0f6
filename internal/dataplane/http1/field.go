package http1

import (
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

const (
	// maxFields bounds the fields of one head or trailer.
	maxFields = 1024
	// maxSiteFields is the higher bound for a site's fields. Browsers bound only the size of a
	// response's head, so a site may send more than maxFields.
	maxSiteFields = 8192
)

var kinds = [...]struct {
	name string
	kind message.Kind
}{
	{"Host", message.Host}, {"Content-Length", message.Framing}, {"Transfer-Encoding", message.Framing},
	{"Connection", message.Connection}, {"Proxy-Connection", message.Connection},
	{"TE", message.TE}, {"Proxy-Authorization", message.ProxyAuthorization},
	{"Keep-Alive", message.HopByHop}, {"Upgrade", message.HopByHop}, {"HTTP2-Settings", message.HopByHop},
	{"Proxy-Authenticate", message.HopByHop}, {"Proxy-Authentication-Info", message.HopByHop},
}

// tolerance says how the parser treats a header line that is not a valid field.
type tolerance uint8

const (
	rejectInvalid tolerance = iota
	// rejectColonless rejects a line without a colon. It is for a proxy's response to CONNECT,
	// where clients would fail on such a line too.
	rejectColonless
	// dropInvalid skips invalid lines. It is for sites, which send lines that browsers ignore.
	dropInvalid
)

// parseFields appends the fields in text, up to the first empty line. It sets Close if it had to
// repair a field that decides where the message ends.
func (h *Head) parseFields(text string, t tolerance) error {
	most := maxFields
	if t == dropInvalid {
		most = maxSiteFields
	}

	for {
		var line string
		if line, text = cutLine(text); line == "" {
			return nil
		}

		line, rest, folded := unfold(line, text)
		text = rest
		if t == dropInvalid && !safe(line) {
			line = madeSafe(line)
			h.Close = true
		}

		name, value, found := strings.Cut(line, ":")
		f := message.Field{Line: line, Name: trim(name), Value: trim(value)}
		for _, known := range &kinds {
			if f.Is(known.name) {
				f.Kind = known.kind
			}
		}

		padded, invalid := f.Name != name, !found || !isToken(f.Name)
		oddFraming := f.Kind == message.Framing && (padded || folded || invalid)
		h.Close = h.Close || oddFraming
		switch {
		case len(h.Fields) == most:
			return ErrTooLarge
		case oddFraming && t != dropInvalid:
			return ErrFraming
		case !safe(line), t == rejectInvalid && (padded || invalid), t == rejectColonless && !found:
			return ErrMalformed
		case invalid:
			continue
		case padded: // a proxy must remove the white space from a response (RFC 9112, section 5.1)
			f.SetValue(f.Value)
		}
		h.Fields = append(h.Fields, f)
	}
}

// madeSafe replaces bare carriage returns and NUL bytes, at which some clients would end the line
// (RFC 9110, section 5.5).
func madeSafe(line string) string {
	line = strings.ReplaceAll(strings.TrimRight(line, "\r"), "\r", " ")
	return strings.ReplaceAll(line, "\x00", " ")
}

// unfold joins line with the continuation lines at the start of text.
func unfold(line, text string) (whole, rest string, folded bool) {
	continues := func() bool { return text != "" && (text[0] == ' ' || text[0] == '\t') }
	if !continues() {
		return line, text, false
	}

	joined := []byte(line)
	for continues() {
		line, text = cutLine(text)
		joined = append(append(joined, ' '), trim(line)...)
	}
	return string(joined), text, true
}

func trim(s string) string { return strings.Trim(s, " \t") }

// safe reports whether s is free of the bytes at which some programs end a line.
func safe(s string) bool { return strings.IndexByte(s, '\r') < 0 && strings.IndexByte(s, 0) < 0 }

var tokenByte = func() (table [256]bool) {
	for c := '!'; c <= '~'; c++ {
		table[c] = !strings.ContainsRune(`"(),/:;<=>?@[\]{}`, c)
	}
	return table
}()

func isToken(s string) bool {
	for i := range len(s) {
		if !tokenByte[s[i]] {
			return false
		}
	}
	return s != ""
}
