package proxylist

import (
	"bytes"
	"encoding/json/jsontext"
	"iter"
)

// value is valid JSON and its offset in the page.
type value struct {
	raw    jsontext.Value
	offset int
}

// children yields the fields of an object, or the elements of an array with empty names.
func (v value) children() iter.Seq2[string, value] {
	return func(yield func(string, value) bool) {
		if kind := v.raw.Kind(); kind != '{' && kind != '[' {
			return
		}

		dec := newDecoder(v.raw)
		if _, err := dec.ReadToken(); err != nil {
			return
		}

		for dec.PeekKind() != '}' && dec.PeekKind() != ']' {
			var name string
			if v.raw.Kind() == '{' {
				token, err := dec.ReadToken()
				if err != nil {
					return
				}
				name = token.String()
			}

			if child, err := v.read(dec); err != nil || !yield(name, child) {
				return
			}
		}
	}
}

func newDecoder(data []byte) *jsontext.Decoder {
	return jsontext.NewDecoder(bytes.NewBuffer(data),
		jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
}

// read returns the next value of a decoder of v.
func (v value) read(dec *jsontext.Decoder) (value, error) {
	raw, err := dec.ReadValue()
	if err != nil {
		return value{}, err
	}
	end := int(dec.InputOffset())
	return value{v.raw[end-len(raw) : end], v.offset + end - len(raw)}, nil
}

// text returns a string, or a number as it is written. It is empty for anything else.
func (v value) text() string {
	switch v.raw.Kind() {
	case '0':
		return string(v.raw)
	case '"':
		text, _ := jsontext.AppendUnquote(nil, v.raw) // invalid UTF-8 becomes U+FFFD, which no credentials may contain
		return string(text)
	default:
		return ""
	}
}
