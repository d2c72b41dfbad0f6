package message

import "strings"

// Kind says how a proxy must treat a header field.
type Kind uint8

// These are the kinds of header fields. A proxy forwards EndToEnd fields unchanged, and never
// forwards fields of the kind HopByHop or of the kinds after it.
const (
	EndToEnd Kind = iota
	Host
	// Framing is the kind of the one Content-Length or Transfer-Encoding field that determines the
	// length of the body.
	Framing
	HopByHop
	Connection
	TE
	ProxyAuthorization
)

// Field is one header field.
type Field struct {
	// Line is the field as it was sent, without the line break. It is empty for a field that the
	// proxy has made.
	Line string
	Name string
	// Value has no surrounding white space.
	Value string
	Kind  Kind
}

// Is reports whether the field has the given name, ignoring case.
func (f *Field) Is(name string) bool {
	return len(f.Name) == len(name) && strings.EqualFold(f.Name, name)
}

// SetValue replaces the value and keeps the spelling of the name.
func (f *Field) SetValue(value string) {
	f.Line = ""
	f.Value = value
}

// Append appends the field as a line of text to b.
func (f *Field) Append(b []byte) []byte {
	if f.Line != "" {
		b = append(b, f.Line...)
	} else {
		b = append(append(append(b, f.Name...), ": "...), f.Value...)
	}
	return append(b, "\r\n"...)
}

// Lists reports whether the comma-separated value contains token, ignoring case.
func (f *Field) Lists(token string) bool {
	for item := range strings.SplitSeq(f.Value, ",") {
		if strings.EqualFold(strings.Trim(item, " \t"), token) {
			return true
		}
	}
	return false
}
