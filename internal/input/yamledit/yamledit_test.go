package yamledit

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"
)

func decode(t *testing.T, text string) map[string]any {
	t.Helper()
	values, err := Decode([]byte(text))
	if err != nil {
		t.Fatalf("%v in\n%s", err, text)
	}
	return values
}

// In the cases, «old|new» marks what changes.
var changes = map[string]string{
	"comments stay with their entry": "# top\nl:\n- name: a # one\n  pool:\n  - x\n\n  # - y\n«|- name: b\n  r: [c]\n»# - name: sample\n",
	"no final newline":               "l:\n- name: a«|\n- name: b\n»",
	"a final comment without one":    "l:\n- name: a\n  # end«|\n- name: b\n»",
	"other indentation":              "  l:\n      -   name: a\n«|      - name: b\n»",
	"an empty list":                  "l:« []|» # none\n«|- name: b\n»",
	"an empty list with a comment":   "l: [«|{name: b}» # none\n]\n",
	"a null":                         "l: # none\n«|- name: b\n»",
	"only comments":                  "# none\n«|l:\n  - name: b\n»",
	"document markers":               "%YAML 1.1\n---\nl:\n- name: a\n«|- name: b\n»...\n---\n# empty\n",
	"a folded scalar":                "l:\n- name: >-\n    a\n\n    # b\n«|- name: b\n»",
	"flow style":                     "l: [{name: 'a]''#', é: [ü,]}«|, {name: b}», # ]\n]\n",
	"JSON":                           `{"l": [{"name": "a\"]"}«|, {"name":"b"}»]}`,
	"a scalar":                       "é: «'a'|b» # c\nn: «1|\"2\"»\n",
	"a missing value":                "a:«| b» # c\n",
	"a new key":                      "l:\n- name: a\n  b:\n    c: d\n«|  e: 1\n»- name: z\n",
	"a new key in flow style":        "a: {b: c«|, d: [e]»}\n",
	"a replaced item":                "l:\n- a # office\n- «b|c» # home\n",
	"removed items":                  "l:\n«- a\n|»- b\n«- c |»# home\n",
	"removed items in flow style":    "l: [«a, |»b, «c, |»d«, e|»] # x\n",
	"a removed item before comments": "l: [\n  a«,|» # one\n  «b |»# two\n]\n",
	"a replaced key":                 "m:\n«  a: b\n|  c: d\n»z: 1\n",
}

var marked = regexp.MustCompile(`«([^|]*)\|([^»]*)»`)

func inUTF16(order binary.AppendByteOrder, text string) string {
	var data []byte
	for _, unit := range utf16.Encode([]rune("\ufeff" + text)) {
		data = order.AppendUint16(data, unit)
	}
	return string(data)
}

func TestRewrite_ChangesOnlyTheBytesOfTheValue(t *testing.T) {
	for form, save := range map[string]func(string) string{
		"LF":       func(s string) string { return s },
		"CRLF":     func(s string) string { return strings.ReplaceAll(s, "\n", "\r\n") },
		"CR":       func(s string) string { return strings.ReplaceAll(s, "\n", "\r") },
		"BOM":      func(s string) string { return "\ufeff" + s },
		"UTF-16LE": func(s string) string { return inUTF16(binary.LittleEndian, s) },
		"UTF-16BE": func(s string) string { return inUTF16(binary.BigEndian, s) },
	} {
		for name, c := range changes {
			before, after := save(marked.ReplaceAllString(c, "$1")), save(marked.ReplaceAllString(c, "$2"))
			if got, err := Rewrite([]byte(before), decode(t, after)); err != nil || string(got) != after {
				t.Errorf("%s, %s: got %q, %v, want %q", name, form, got, err, after)
			}
		}
	}
}

func TestRewrite_NamesTheLineThatItCannotChange(t *testing.T) {
	for text, want := range map[string]string{
		"a: 1\n---\na: 2\n":            "line 2: a second document",
		"a: 1\na: 2\n":                 "line 2: mapping key",
		"a: [[[[[[[[[[[[b]]]]]]]]]]]]": "nested more than",
		"- a\n":                        "line 1: want a mapping",
		"\na: |\n  b\n":                "line 2: the value is written",
		"a:\n\t- b\n":                  "line 2: not valid YAML",
	} {
		if got, err := Rewrite([]byte(text), map[string]any{"a": "c"}); err == nil ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %q, %v, want the error %q", text, got, err, want)
		}
	}
}

// writer writes values in random layouts, with numbered comments.
type writer struct {
	*rand.Rand
	comments []string
}

func (w *writer) lineEnd() string {
	if w.IntN(2) == 0 {
		return "\n"
	}
	w.comments = append(w.comments, fmt.Sprintf("# %d, é] - 'x: }.", len(w.comments)))
	return []string{" ", "\n", "\n\n       "}[w.IntN(3)] + w.comments[len(w.comments)-1] + "\n"
}

func (w *writer) write(value any, indent string, flow bool) string {
	var heads []string
	var values []any
	brackets := "[]"
	switch value := value.(type) {
	case map[string]any:
		brackets = "{}"
		for _, key := range sortedKeys(value) {
			heads, values = append(heads, key+":"), append(values, value[key])
		}
	case []any:
		heads, values = slices.Repeat([]string{"-"}, len(value)), value
	default:
		return fmt.Sprintf([]string{" %s", " '%s'", "  %q"}[w.IntN(3)], value)
	}

	flow = flow || w.IntN(4) == 0
	indent += strings.Repeat(" ", 1+w.IntN(4))
	var parts []string
	for i, head := range heads {
		switch {
		case !flow:
			parts = append(parts, w.lineEnd()+indent+head+w.write(values[i], indent, false))
		case w.IntN(2) == 0:
			parts = append(parts, w.lineEnd()+indent+strings.TrimPrefix(head, "-")+w.write(values[i], indent, true))
		default:
			parts = append(parts, strings.TrimPrefix(head, "-")+w.write(values[i], indent, true))
		}
	}

	if !flow {
		return strings.Join(parts, "")
	}
	return " " + brackets[:1] + strings.Join(parts, ",") +
		[]string{"", ",", w.lineEnd() + indent}[w.IntN(3)] + brackets[1:]
}

func (w *writer) entry(name string) map[string]any {
	var ranges []any
	block := map[string]any{}
	for _, i := range w.Perm(5)[:1+w.IntN(4)] {
		ranges = append(ranges, fmt.Sprintf("10.0.0.%d/32", i))
		block[fmt.Sprint("key", i)] = fmt.Sprint("/a b/é", w.IntN(2))
	}
	block["firewall"] = map[string]any{"ranges": ranges}
	return map[string]any{"name": name, "block": block}
}

func TestRewrite_KeepsEveryCommentInAnyLayout(t *testing.T) {
	for seed := range uint64(300) {
		w := &writer{Rand: rand.New(rand.NewPCG(seed, 0))}
		first, last := w.entry("a"), w.entry("c")
		text := w.write(map[string]any{"providers": []any{first, w.entry("b"), last}}, "", false) + w.lineEnd()
		want := map[string]any{"providers": []any{first, w.entry("b"), last, w.entry("d")}}
		got, err := Rewrite([]byte(text), want)
		if err != nil || !same(decode(t, string(got)), want) {
			t.Fatalf("seed %d: %v\n%s\nbecame\n%s", seed, err, text, got)
		}

		for _, comment := range w.comments {
			if strings.Contains(text, comment) && !strings.Contains(string(got), comment+"\n") {
				t.Fatalf("seed %d: %q is lost in\n%s", seed, comment, got)
			}
		}
	}
}

// FuzzRewrite checks that adding an item to a list of any file only inserts bytes, and that
// changing a value never panics.
func FuzzRewrite(f *testing.F) {
	for _, c := range changes {
		f.Add([]byte(marked.ReplaceAllString(c, "$1")), "/a b/#é")
	}
	f.Fuzz(func(t *testing.T, data []byte, value string) {
		want, err := Decode(data)
		if err != nil || len(data) > 1000 {
			return
		}

		_, _ = Rewrite(data, map[string]any{"l": []any{"b"}, "a": map[string]any{"b": "c"}})
		list, _ := want["l"].([]any)
		want["l"] = append(list, map[string]any{"name": value})
		got, err := Rewrite(data, want)
		if errors.Is(err, ErrLayout) {
			return
		}
		if err != nil || !same(decode(t, string(got)), want) {
			t.Fatalf("%q became %q, %v", data, got, err)
		}

		rest := got
		for _, b := range data {
			i := slices.Index(rest, b)
			if i < 0 && len(list) > 0 {
				t.Fatalf("%q lost bytes in %q", data, got)
			}
			rest = rest[i+1:]
		}
	})
}
