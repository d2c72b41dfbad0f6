package proxylist

import (
	"bytes"
	"cmp"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"iter"
	"strings"
)

const (
	// maxDepth is how deep in other objects and arrays a proxy is looked for.
	maxDepth = 6
	// maxValues bounds the work on JSON that consists of something else.
	maxValues     = 4 * MaxEntries
	maxAttributes = 32
)

// looksLikeJSON tells JSON from a line that starts with an IPv6 address.
func looksLikeJSON(text string) bool {
	for line := range strings.Lines(text) {
		if !isJSONComment(trim(line)) {
			break
		}
		text = text[len(line):]
	}

	text = trim(text)
	rest, array := strings.CutPrefix(text, "[")
	return strings.HasPrefix(text, "{") || array && strings.IndexAny(trim(rest)+"]", `{["]`) == 0
}

// isJSONComment says whether a trimmed line has no data.
func isJSONComment(line string) bool {
	return line == "" || line[0] == '#' || strings.HasPrefix(line, "//") || isFence(line)
}

// jsonPage searches one page for proxies.
type jsonPage struct {
	parser *Parser
	text   []byte
	values int
	paging paging
	// hint says why the first value that resembled a proxy was not one.
	hint error
	// undecided counts the strays of all open arrays, so that later entries get the right numbers.
	undecided int
	// breaks is the number of line breaks before the offset counted.
	counted, breaks int
}

// readJSON reads one JSON value, or one after another as in JSON Lines.
func (p *Parser) readJSON(text string) (next string, err error) {
	whole := value{raw: plainJSON(text)}
	page := jsonPage{parser: p, text: whole.raw}
	var syntax error
	before := p.count
	err = page.list(0, func(yield func(string, value) bool) {
		for dec := newDecoder(whole.raw); ; {
			v, err := whole.read(dec)
			if err != nil && err != io.EOF {
				syntax = page.syntaxError(err)
			}
			if err != nil || !yield("", v) {
				return
			}
		}
	})

	if err = cmp.Or(err, syntax); err != nil {
		return "", err
	}

	// An empty last page is distinguished from an error message by its paging fields.
	if p.count == before && !page.paging.present && trim(text) != "[]" {
		if page.hint != nil {
			return "", fmt.Errorf("%w: %w", errEmpty, page.hint)
		}
		return "", fmt.Errorf("%w in this JSON, which may be the vendor's error message", errEmpty)
	}
	p.announced = max(p.announced, page.paging.total)
	p.hasMore = page.paging.hasMore()
	return page.paging.next, nil
}

// plainJSON removes comment lines and indentation, which can be non-breaking spaces. No JSON string
// spans lines, so none changes.
func plainJSON(text string) []byte {
	out := make([]byte, 0, len(text)+1)
	for line := range strings.Lines(text) {
		if line = trim(line); !isJSONComment(line) {
			out = append(out, line...)
		}
		out = append(out, '\n')
	}
	return bytes.TrimRight(out, "\n") // so that a string that was cut off ends with the input
}

// syntaxError replaces the decoder's message, which quotes the input.
func (j *jsonPage) syntaxError(err error) error {
	var syntax *jsontext.SyntacticError
	if errors.Is(err, io.ErrUnexpectedEOF) || !errors.As(err, &syntax) {
		return errors.New("the JSON ends too early, so the list is incomplete")
	}
	return atLine(j.line(int(syntax.ByteOffset)),
		errors.New("not valid JSON; look for a trailing comma, a missing quote or a value such as NaN"))
}

// line counts from the last offset that it was given, so that a long list is scanned only about once.
func (j *jsonPage) line(offset int) int {
	offset = min(offset, len(j.text))
	between := j.text[min(offset, j.counted):max(offset, j.counted)]
	j.breaks += cmp.Compare(offset, j.counted) * bytes.Count(between, []byte("\n"))
	j.counted = offset
	return j.breaks + 1
}

// position returns that of v as the next entry.
func (j *jsonPage) position(v value) Position {
	return Position{Number: j.parser.count + j.undecided + 1, jsonLine: j.line(v.offset)}
}

// stray is an element of an array that is not a proxy.
type stray struct {
	at    Position
	raw   []byte
	cause error
}

// list reads the elements of an array. An array without any proxy is something else, such as error
// messages. If it has one, every element must be a proxy, so that none is lost silently.
func (j *jsonPage) list(depth int, elements iter.Seq2[string, value]) error {
	before := j.parser.count
	var strays []stray
	for _, v := range elements {
		count := j.parser.count
		why, err := j.visit(v, depth)
		if err != nil {
			return err
		}

		if j.parser.count == count && why != nil {
			strays = append(strays, stray{j.position(v), v.raw, why})
			j.undecided++
		}
	}

	j.undecided -= len(strays)
	if j.parser.count == before {
		if len(strays) > 0 && strays[0].cause != errNoAddress && j.hint == nil {
			j.hint = fmt.Errorf("%s: %w", strays[0].at, strays[0].cause)
		}
		return nil
	}

	for _, s := range strays {
		if err := j.parser.take(s.at, string(s.raw), Entry{}, s.cause); err != nil {
			return err
		}
	}
	return nil
}

// visit adds the proxies in v. If v is not empty and not itself a proxy, why gives the reason. err
// ends the search.
func (j *jsonPage) visit(v value, depth int) (why, err error) {
	if j.values++; j.values > maxValues {
		return nil, errTooMany
	}

	var e Entry
	switch kind := v.raw.Kind(); {
	case kind == 'n' || depth > maxDepth:
		return nil, nil
	case kind == '[':
		return nil, j.list(depth+1, v.children())
	case kind == '{':
		r := recordOf(v)
		e, why = r.entry(j.parser.options)
		if why == errNoAddress || why != nil && !r.hasPort() {
			return why, j.envelope(v, depth)
		}
		if j.parser.count == 0 { // The other entries have the same fields.
			for name := range v.children() {
				j.parser.hasLinks = j.parser.hasLinks || namesChangeIPLink(name)
			}
		}
		if why == nil && r.losesLogin(e, j.parser.options) {
			why = fmt.Errorf("%w; rename it to username or password, or pass --format json to ignore it",
				errUnreadLogin)
		}
	default:
		line := trim(v.text())
		if kind == '"' && line == "" {
			return nil, nil
		}
		if e, why = parseLine(line, j.parser.options.Format); why != nil {
			return why, nil
		}
	}
	return nil, j.parser.take(j.position(v), string(v.raw), e, why)
}

// envelope searches an object that is not a proxy.
func (j *jsonPage) envelope(v value, depth int) error {
	before := j.parser.count
	for _, child := range v.children() {
		if kind := child.raw.Kind(); kind == '{' || kind == '[' {
			if _, err := j.visit(child, depth+1); err != nil {
				return err
			}
		}
	}

	if depth == 0 || j.parser.count > before {
		j.paging.read(v)
	}
	return nil
}

// recordOf reads the fields of an object and of the objects directly in it, such as ports.http and
// auth.password.
func recordOf(object value) record {
	var r record
	for name, v := range object.children() {
		switch parent := fold(name); {
		case v.raw.Kind() == '[' && columnNamed(name).field == fieldProtocol:
			r.set(columnNamed(name), string(v.raw))
		case v.raw.Kind() != '{':
			setJSON(&r, columnNamed(name), v)
		case parent == "attributes":
			for key, child := range v.children() {
				if len(r.attributes) <= maxAttributes { // one too many is enough for the caller to reject it
					r.setAttribute(key, child.text())
				}
			}
		default:
			switch parent {
			case "auth", "authinfo", "authentication", "credentials", "location",
				"geo", "geolocation", "connection", "protocols":
				parent = ""
			}
			for key, child := range v.children() {
				setJSON(&r, columnNamed(parent+" "+key), child)
			}
		}
	}
	return r
}

// setJSON takes true only for a protocol's flag, because {"password": true} says that there is one,
// not what it is.
func setJSON(r *record, c column, v value) {
	if v.raw.Kind() == 't' && (c.field == fieldHTTPFlag || c.field == fieldSOCKS4Flag || c.field == fieldSOCKS5Flag) {
		r.set(c, "true")
		return
	}
	r.set(c, v.text())
}
