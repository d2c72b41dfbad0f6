package proxylist

import (
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"unicode"
)

// maxLineBytes leaves room for the longest credentials in percent-encoding.
const maxLineBytes = 8192

var (
	errShape = errors.New("not a proxy: expected a shape such as host:port, host:port:user:pass or scheme://user:pass@host:port, " +
		"or a header with host and port columns; the port must be 1 to 65535, an IPv6 address needs brackets, further fields need --columns, " +
		"and a host name without a dot needs scheme:// or --format")
	errSeveral = errors.New("there seem to be several proxies on this line; put each on its own line, or pass --format if this is one password")

	errTrailer = errors.New("the line seems to end with a comment or a comma; remove it, or pass --format if it belongs to the password")
	errField   = ambiguousf("a blank follows the password, and then more text; name the fields with --columns, " +
		"or pass --format if the text belongs to the password")

	// hostAndNumber matches a host with a dot and the number after it, at the start of a line or
	// after its credentials.
	hostAndNumber = regexp.MustCompile(`^(?:.*@)?[\w-]+(?:\.[\w-]+)+:(\d+)(?:[:/]|$)`)
	// trailer matches a password that has swallowed the rest of its line.
	trailer = regexp.MustCompile(`[\pZ\t](?:#|//)|,$`)
	// anotherProxy matches a password that has swallowed a neighbour on the same line.
	anotherProxy = regexp.MustCompile(`(?:[\pZ,;|>]|\\n)(?:\w+://)?[\w-]+(?:\.[\w-]+)+:\d+|[\w-]+(?:\.[\w-]+)+:\d+[\pZ,;|<]|\d\.\d+\.\d+\.\d+:\d`)
)

// readLines reads a list without a table header.
func (p *Parser) readLines(text string) error {
	format, number, first := p.options.Format, 0, true
	for line := range strings.Lines(text) {
		number++
		if line = trim(line); isSkipped(line) {
			continue
		}

		e, err := parseLine(line, format)
		if err != nil && first {
			if named, ok := parseHeading(line); ok {
				if !format.isShape() && named.isShape() {
					format = named
				}
				continue
			}
		}

		first = false
		if err := p.take(Position{Number: number}, line, e, err); err != nil {
			return err
		}
	}
	return nil
}

func (f Format) isShape() bool { return strings.Contains(string(f), ":") }

// allows says whether a line may have that shape.
func (f Format) allows(shape Format) bool { return f == shape || shape == HostPort || !f.isShape() }

// parseHeading recognizes what can stand above a list of lines: a spreadsheet's sep= line, or column
// names such as "Proxy" or "IP:Port:Login:Password". It returns the shape that the names spell, if any.
func parseHeading(line string) (Format, bool) {
	if _, ok := declaredDelimiter(line); ok {
		return Auto, true
	}

	var spelled strings.Builder
	for name := range strings.SplitSeq(strings.ReplaceAll(line, "@", ":"), ":") {
		switch columnNamed(name).field {
		case fieldAddress:
			spelled.WriteString("host:")
		case fieldPort:
			spelled.WriteString("port:")
		case fieldUsername:
			spelled.WriteString("user:")
		case fieldPassword:
			spelled.WriteString("pass:")
		default:
			return Auto, false
		}
	}

	at := strings.Contains(line, "@")
	for _, shape := range []Format{HostFirst, UserFirst, UserAtHost, HostAtUser} {
		if strings.Contains(string(shape), "@") == at && strings.ReplaceAll(string(shape), "@", ":")+":" == spelled.String() {
			return shape, true
		}
	}
	// Any other order would be misread.
	return Auto, spelled.String() == "host:" || spelled.String() == "host:port:"
}

// readings collects the ways in which one line can be read.
type readings struct {
	format Format
	// undotted reports whether a host name without a dot is plausible in that shape.
	undotted func(host string, shape Format) bool
	count    int
	// entry and shape are the first reading, and rival is the shape of another.
	entry        Entry
	shape, rival Format
	// cells says that the line has been read as a row of a table.
	cells bool
}

// readingsOf takes a line without its scheme.
func readingsOf(line string, format Format, undotted func(host string, shape Format) bool) readings {
	r := readings{format: format, undotted: undotted}
	r.tryHostFirst(line)
	r.tryHostLast(line)
	r.cells = r.count == 0
	r.tryCells(line)
	return r
}

// try records a reading if its parts are plausible.
func (r *readings) try(shape Format, host, port, username, password string) {
	number, ok := parsePort(port)
	if !ok || !r.format.allows(shape) {
		return
	}
	if host, ok = parseHost(host, r.undotted(host, shape)); !ok {
		return
	}

	// These come from text before a URL, as in "1. user:pass@host:port" or
	// "HTTP_PROXY=http://user:pass@host:port".
	if !r.format.isShape() &&
		(strings.ContainsFunc(username, isPadding) || shape == UserAtHost && strings.HasPrefix(password, "//")) {
		return
	}
	if r.count++; r.count > 1 {
		r.rival = shape
		return
	}
	r.shape, r.entry = shape, Entry{Host: host, Port: number, Username: username, Password: password}
}

// parseLine reads one trimmed line. The scheme of the result is empty if the line has none.
func parseLine(line string, format Format) (Entry, error) {
	if len(line) > maxLineBytes {
		return Entry{}, fmt.Errorf("longer than %d bytes; put each proxy on its own line", maxLineBytes)
	}

	scheme, line, err := cutScheme(cutChangeIPLink(unquote(line)))
	if err != nil {
		return Entry{}, err
	}

	byFormat := func(string, Format) bool { return format != Auto }
	r, wasBase64 := readingsOf(line, format, byFormat), false
	if r.count == 0 && scheme != "" {
		line, wasBase64 = unwrapShareLink(line)
		r = readingsOf(line, format, byFormat)
	}

	// This comes last, so that a user name never becomes a rival of a host with a dot.
	if r.count == 0 && format == Auto {
		r = readingsOf(line, format, func(host string, shape Format) bool {
			return isLocalhost(host) || scheme != "" && (shape == HostPort || shape == UserAtHost)
		})
	}

	if err := r.check(line); err != nil {
		return Entry{}, err
	}

	e := r.entry
	if e.Scheme = scheme; scheme == "" || r.shape != UserAtHost || wasBase64 {
		return e, nil
	}

	// A stray percent sign shows that the writer did not encode anything.
	username, userErr := url.PathUnescape(e.Username)
	password, passErr := url.PathUnescape(e.Password)
	if userErr == nil && passErr == nil {
		e.Username, e.Password = username, password
	}
	if !format.isShape() {
		err = decodeLogin(&e)
	}
	return e, err
}

// check returns an error unless the line has exactly one reading, and either the format confirms it
// or nothing speaks against it.
func (r *readings) check(line string) error {
	e := r.entry
	switch {
	case r.count == 0 && r.format.isShape():
		return fmt.Errorf("does not have the shape %s, with a valid host and a port from 1 to 65535", r.format)
	case r.count == 0 && hasPortOutOfRange(line):
		return errPort
	case r.count == 0:
		return errShape
	case r.count > 1 && r.shape == r.rival:
		return ambiguousf("ambiguous: it can be split in several ways; name the fields with --columns")
	case r.count > 1:
		return ambiguousf("ambiguous: it can be read in two ways; pass --format %s or --format %s", r.shape, r.rival)
	case r.format.isShape():
		return nil
	case strings.Contains(e.Password, ":") && anotherProxy.MatchString(e.Password):
		return errSeveral
	case strings.HasPrefix(e.Username, "#") || e.Username == "//" || trailer.MatchString(e.Password):
		return errTrailer
	case strings.HasSuffix(line, ":"+e.Password) && strings.ContainsFunc(e.Password, isBlank):
		return errField
	}
	return r.checkRemarks()
}

func hasPortOutOfRange(line string) bool {
	match := hostAndNumber.FindStringSubmatch(line)
	if match == nil {
		return false
	}
	_, valid := parsePort(match[1])
	return !valid
}

// isBlank excludes the tab, which no password may contain.
func isBlank(r rune) bool { return unicode.Is(unicode.Zs, r) }

// unquote removes the quotes that a spreadsheet or source code puts around a whole line.
func unquote(line string) string {
	if line == "" || line[0] != '"' && line[0] != '\'' {
		return line
	}

	quote := line[:1]
	inner, closed := strings.CutSuffix(strings.TrimRight(line[1:], ",; "), quote)
	if !closed || strings.Contains(strings.ReplaceAll(inner, quote+quote, ""), quote) {
		return line
	}
	return trim(strings.ReplaceAll(inner, quote+quote, quote))
}

func cutScheme(line string) (scheme, rest string, err error) {
	name, rest, found := strings.Cut(line, "://")
	if !found || strings.ContainsFunc(strings.ToLower(name), func(r rune) bool { return !isAlphanumeric(r) }) {
		return "", line, nil
	}

	scheme, ok := parseScheme(name)
	if !ok {
		return "", "", errScheme
	}
	return scheme, rest, nil
}

func (r *readings) tryHostFirst(line string) {
	host, rest, _ := strings.Cut(line, ":")
	if end := strings.Index(line, "]:"); strings.HasPrefix(line, "[") && end > 0 {
		host, rest = line[:end+1], line[end+2:]
	}

	end := strings.IndexAny(rest, ":@")
	if end < 0 {
		r.try(HostPort, host, trimAfterPort(rest), "", "")
		return
	}

	if username, password, ok := strings.Cut(rest[end+1:], ":"); ok {
		shape := HostFirst
		if rest[end] == '@' {
			shape = HostAtUser
		}
		r.try(shape, host, rest[:end], username, password)
	}
}

func (r *readings) tryHostLast(line string) {
	front, afterColon, found := strings.CutLast(line, ":")
	if !found {
		return
	}

	port := trimAfterPort(afterColon)
	start := strings.LastIndexAny(front, ":@") + 1
	if strings.HasSuffix(front, "]") {
		start = strings.LastIndexByte(front, '[')
	}
	if start < 1 {
		return
	}

	username, password, both := strings.Cut(front[:start-1], ":")
	switch {
	case username == "" && password != "":
	case front[start-1] == '@':
		r.try(UserAtHost, front[start:], port, username, password)
	case front[start-1] == ':' && both:
		r.try(UserFirst, front[start:], port, username, password)
	}
}

// trimAfterPort removes a URL's slash and a list's separator. After a password they would be part of it.
func trimAfterPort(port string) string { return strings.TrimRight(port, "/;, \t") }

// tryCells reads the line as a row of a table without a header.
func (r *readings) tryCells(line string) {
	for _, delimiter := range delimiters {
		if !strings.ContainsRune(line, delimiter) {
			continue
		}

		cells, _, err := splitRow(line, delimiter)
		if err != nil {
			continue
		}

		for len(cells) > 0 && cells[len(cells)-1] == "" {
			cells = cells[:len(cells)-1]
		}
		switch len(cells) {
		case 2:
			r.try(HostPort, cells[0], cells[1], "", "")
		case 3:
			if colon := strings.LastIndexByte(cells[0], ':'); colon > 0 &&
				(cells[0][0] == '[' || strings.Count(cells[0], ":") == 1) {
				r.try(HostFirst, cells[0][:colon], cells[0][colon+1:], cells[1], cells[2])
			}
		case 4:
			r.try(HostFirst, cells[0], cells[1], cells[2], cells[3])
			r.try(UserFirst, cells[2], cells[3], cells[0], cells[1])
		}
	}
}
