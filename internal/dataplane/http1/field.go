package http1

import "strings"

// maxFields bounds the fields of one head or trailer.
const maxFields = 1024

// Kind says what a field means to a proxy.
type Kind uint8

// The kinds. A proxy forwards EndToEnd fields as they are, and never forwards those of the kinds from HopByHop on.
const (
	EndToEnd Kind = iota
	Host
	// Framing is the one Content-Length or Transfer-Encoding field that determines the length.
	Framing
	HopByHop
	Connection
	TE
	ProxyAuthorization
)

// Field is one header field.
type Field struct {
	// Line is the field as it was sent, without the line break. Value has no surrounding white space.
	Line, Name, Value string
	Kind              Kind
}

// Is compares the name of the field, ignoring case.
func (f *Field) Is(name string) bool {
	return len(f.Name) == len(name) && strings.EqualFold(f.Name, name)
}

// SetValue replaces the value and keeps the spelling of the name.
func (f *Field) SetValue(value string) { f.Line, f.Value = f.Name+": "+value, value }

// Append appends the field and a line break to b.
func (f *Field) Append(b []byte) []byte { return append(append(b, f.Line...), "\r\n"...) }

// Lists reports whether the comma-separated value contains token, ignoring case.
func (f *Field) Lists(token string) bool {
	for item := range strings.SplitSeq(f.Value, ",") {
		if strings.EqualFold(trim(item), token) {
			return true
		}
	}
	return false
}

// Find returns the first field with the given name, or nil.
func (h *Head) Find(name string) *Field {
	for i := range h.Fields {
		if h.Fields[i].Is(name) {
			return &h.Fields[i]
		}
	}
	return nil
}

var kinds = [...]struct {
	name string
	kind Kind
}{
	{"Host", Host}, {"Content-Length", Framing}, {"Transfer-Encoding", Framing},
	{"Connection", Connection}, {"Proxy-Connection", Connection}, {"TE", TE}, {"Proxy-Authorization", ProxyAuthorization},
	{"Keep-Alive", HopByHop}, {"Upgrade", HopByHop}, {"HTTP2-Settings", HopByHop},
	{"Proxy-Authenticate", HopByHop}, {"Proxy-Authentication-Info", HopByHop},
}

// tolerance says what happens to a line that is not a valid field.
type tolerance uint8

const (
	rejectInvalid tolerance = iota
	// rejectColonless is for a proxy's response to CONNECT, on which clients would fail too.
	rejectColonless
	// dropInvalid is for sites, which send lines that browsers ignore.
	dropInvalid
)

// parseFields appends the fields in text, up to the first empty line.
func parseFields(fields []Field, text string, t tolerance) ([]Field, error) {
	for {
		var line string
		if line, text = cutLine(text); line == "" {
			return fields, nil
		}
		line, rest, folded := unfold(line, text)
		text = rest
		name, value, found := strings.Cut(line, ":")
		f := Field{Line: line, Name: trim(name), Value: trim(value)}
		for _, known := range &kinds {
			if f.Is(known.name) {
				f.Kind = known.kind
			}
		}
		padded, invalid := f.Name != name, !found || !isToken(f.Name)
		switch {
		case len(fields) == maxFields:
			return fields, ErrTooLarge
		case f.Kind == Framing && (padded || folded || invalid):
			return fields, ErrFraming
		case !safe(line), t == rejectInvalid && (padded || invalid), t == rejectColonless && !found:
			return fields, ErrMalformed
		case invalid:
			continue
		case padded: // a proxy must remove the white space from a response (RFC 9112, section 5.1)
			f.SetValue(f.Value)
		}
		fields = append(fields, f)
	}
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
