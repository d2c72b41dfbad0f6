package change

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// Unset is the value of a setting that is absent.
const Unset = "(unset)"

const (
	hidden = "(hidden)"
	// maxText is the length in bytes above which only the size of a text is shown.
	maxText = 256
)

// Setting is a field that has changed. Its values are safe to print: they have neither credentials
// nor control characters.
type Setting struct{ Path, Old, New string }

func (s Setting) String() string { return s.Path + ": " + s.Old + " -> " + s.New }

// Settings compares the JSON forms of two values, and returns the differences in the order of their
// paths.
func Settings(before, after any) []Setting { return compare("", decoded(before), decoded(after)) }

func decoded(value any) (out any) {
	if data, err := json.Marshal(value); err == nil {
		_ = json.Unmarshal(data, &out) // It has just been encoded.
	}
	return out
}

func compare(path string, before, after any) (settings []Setting) {
	if reflect.DeepEqual(before, after) {
		return nil
	}

	oldFields, _ := before.(map[string]any)
	newFields, _ := after.(map[string]any)
	if oldFields != nil || newFields != nil {
		keys := slices.AppendSeq(slices.Collect(maps.Keys(oldFields)), maps.Keys(newFields))
		slices.Sort(keys)
		for _, key := range slices.Compact(keys) {
			settings = append(settings,
				compare(strings.TrimPrefix(path+"."+key, "."), oldFields[key], newFields[key])...)
		}
		return settings
	}

	// A list of rules is too long for one line, so only the rules that differ are shown, unless it
	// is their order that does.
	oldItems, newItems := objectsIn(before), objectsIn(after)
	for _, item := range without(oldItems, newItems) {
		settings = append(settings, Setting{path + "[]", show(path, item), Unset})
	}

	for _, item := range without(newItems, oldItems) {
		settings = append(settings, Setting{path + "[]", Unset, show(path, item)})
	}
	if settings != nil {
		return settings
	}
	return []Setting{{path, show(path, before), show(path, after)}}
}

// objectsIn returns the items of a list of objects, and nil for any other value.
func objectsIn(value any) []any {
	if list, _ := value.([]any); len(list) > 0 {
		if _, ok := list[0].(map[string]any); ok {
			return list
		}
	}
	return nil
}

func without(items, others []any) []any {
	return slices.DeleteFunc(slices.Clone(items), func(item any) bool {
		return slices.ContainsFunc(others, func(other any) bool { return reflect.DeepEqual(item, other) })
	})
}

var (
	urlLogin = regexp.MustCompile(`://[^/]*@`)
	urlQuery = regexp.MustCompile(`(://[^?]*\?).+`)
)

func show(path string, value any) string {
	text, isText := value.(string)
	switch {
	case value == nil:
		return Unset
	case isSecret(path, text):
		return hidden
	case strings.HasSuffix(path, ".cloudInit.inline"), len(text) > maxText:
		return fmt.Sprintf("(%d bytes)", len(text))
	case isText:
		text = urlLogin.ReplaceAllString(text, "://"+hidden+"@")
		text = urlQuery.ReplaceAllString(text, "${1}"+hidden)
	default:
		var encoded strings.Builder
		e := json.NewEncoder(&encoded)
		e.SetEscapeHTML(false)
		_ = e.Encode(value) //nolint:errchkjson // it was decoded from JSON
		text = strings.TrimSpace(encoded.String())
	}

	if text == "" || strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return strconv.Quote(text)
	}
	return text
}

// isSecret is true for the values of a Secret, and for a template that has a credential in place of
// its placeholder.
func isSecret(path, text string) bool {
	if field, ok := strings.CutPrefix(path, "spec.rotating."); ok && (field == "username" || field == "password") {
		return !strings.Contains(text, "{"+field)
	}
	return strings.HasPrefix(path, "data.")
}
