package gcpemulator

import (
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// mask is the selection that the parameter "fields" makes from a response. Its keys are the JSON
// names of fields, or "*" for all keys of a map. An empty mask selects everything.
type mask map[string]mask

// partial returns the fields of m that the call selects. It does not change m, but the result
// shares values with it.
func (c *call) partial(m proto.Message) (proto.Message, error) {
	text := c.query.Get("fields")
	if text == "" {
		return m, nil
	}

	selected := mask{}
	if rest := selected.parse(text); rest != "" || strings.Count(text, "(") != strings.Count(text, ")") || !selected.fits(m.ProtoReflect().Descriptor()) {
		return nil, errSelection(text)
	}
	return selected.of(m.ProtoReflect()).Interface(), nil
}

func errSelection(text string) *apiError {
	return errInvalid("fields", text, "Invalid field selection.")
}

// parse adds a selection such as a,b/c,d(e,f) to m, and returns the text that follows it.
func (m mask) parse(text string) (rest string) {
	for at := m; ; text = text[1:] {
		end := strings.IndexAny(text+",", ",/()")
		name := text[:end]
		if at[name] == nil {
			at[name] = mask{}
		}
		at, text = at[name], text[end:]

		if strings.HasPrefix(text, "(") {
			text = strings.TrimPrefix(at.parse(text[1:]), ")")
		}
		if strings.HasPrefix(text, ",") {
			at = m
		} else if !strings.HasPrefix(text, "/") {
			return text
		}
	}
}

// fits reports whether all selected fields exist in d, which is nil for a value without fields.
func (m mask) fits(d protoreflect.MessageDescriptor) bool {
	for name, below := range m {
		if d == nil {
			return false
		}
		if d.IsMapEntry() && name == "*" {
			name = "value"
		}
		if field := d.Fields().ByJSONName(name); field == nil || !below.fits(field.Message()) {
			return false
		}
	}
	return true
}

func (m mask) of(in protoreflect.Message) protoreflect.Message {
	if len(m) == 0 {
		return in
	}

	out := in.New()
	for name, below := range m {
		field := in.Descriptor().Fields().ByJSONName(name)
		switch value := in.Get(field); {
		case !in.Has(field):
		case len(below) == 0 || field.IsMap() && len(below["*"]) == 0:
			out.Set(field, value)
		case field.IsMap():
			for key, one := range value.Map().Range {
				out.Mutable(field).Map().Set(key, protoreflect.ValueOfMessage(below["*"].of(one.Message())))
			}
		case field.IsList():
			for i := range value.List().Len() {
				out.Mutable(field).List().Append(protoreflect.ValueOfMessage(below.of(value.List().Get(i).Message())))
			}
		default:
			out.Set(field, protoreflect.ValueOfMessage(below.of(value.Message())))
		}
	}
	return out
}
