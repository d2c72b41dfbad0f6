package rotating

import (
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
)

// Template is text with placeholders in braces and optional parts in brackets. The API server
// checks its syntax.
type Template string

// UsesID reports whether t has the placeholder {id}.
func (t Template) UsesID() bool {
	return strings.Contains(string(t), "{id}") || strings.Contains(string(t), "{id:upper}")
}

// values holds the values that replace a template's placeholders.
type values struct {
	username string
	password string
	id       string
	selected map[string]string
	choices  policy.Choices
}

// of returns the value of a template's placeholder, or "". If the client has not selected a value
// for an attribute, the first allowed value is used, unless the placeholder is in an optional part
// of the template.
func (v *values) of(name string, optional bool) string {
	switch name {
	case "username":
		return v.username
	case "password":
		return v.password
	case "id":
		return v.id
	}

	if value := v.selected[name]; value != "" || optional {
		return value
	}
	if admitted := v.choices[name]; len(admitted) > 0 && admitted[0] != policy.AnyValue {
		return admitted[0]
	}
	return ""
}

// fill replaces the template's placeholders with their values. It never interprets a value as a
// template.
func (t Template) fill(v *values) string {
	var out strings.Builder
	for rest := string(t); rest != ""; {
		var required, optional string
		required, rest, _ = strings.Cut(rest, "[")
		optional, rest, _ = strings.Cut(rest, "]")
		text, _ := fillPart(required, v, false)
		out.WriteString(text)
		if text, complete := fillPart(optional, v, true); complete {
			out.WriteString(text)
		}
	}
	return out.String()
}

// fillPart replaces the placeholders in a part of a Template that has no brackets, and reports
// whether each of them has a value.
func fillPart(part string, v *values, optional bool) (text string, complete bool) {
	var out strings.Builder
	complete = true
	for {
		literal, rest, found := strings.Cut(part, "{")
		out.WriteString(literal)
		if !found {
			return out.String(), complete
		}

		var placeholder string
		placeholder, part, _ = strings.Cut(rest, "}")
		name, upper := strings.CutSuffix(placeholder, ":upper")
		value := v.of(name, optional)
		if upper {
			value = strings.ToUpper(value)
		}
		complete = complete && value != ""
		out.WriteString(value)
	}
}
