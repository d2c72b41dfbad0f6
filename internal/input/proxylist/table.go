package proxylist

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

const (
	// delimiters separate the cells of a row. A space stands for any number of spaces.
	delimiters = ",;\t| "
	// maxTitleLines is how many lines with text may stand above the header.
	maxTitleLines = 50
	maxColumns    = 1024
)

// table is a list with a header.
type table struct {
	delimiter rune
	header    []string
	columns   []column
	// named says that the columns come from Options.Columns.
	named bool
	// body is the text below the header, and line is the number of its first line.
	body string
	line int
}

// findTable looks for a header above the first proxy.
func findTable(text string, format Format) (table, bool) {
	candidates, titles := delimiters, 0
	for number := 1; text != "" && titles < maxTitleLines; number++ {
		start := text
		var line string
		line, text, _ = strings.Cut(text, "\n")
		if line = trim(line); isFiller(line) {
			continue
		}

		titles++
		if declared, ok := declaredDelimiter(line); ok {
			candidates = declared
			continue
		}

		for _, delimiter := range candidates {
			if t, ok := headerAt(start, number, delimiter, format); ok {
				return t, true
			}
		}

		if _, err := parseLine(line, Auto); !isSkipped(line) && !isTitle(line, err) {
			break
		}
	}
	return table{}, false
}

// declaredDelimiter reads the sep= line with which Excel is told the delimiter.
func declaredDelimiter(line string) (string, bool) {
	line = unquote(line)
	if len(line) < len("sep=") || !strings.EqualFold(line[:4], "sep=") || utf8.RuneCountInString(line[4:]) > 1 {
		return "", false
	}
	if line[4:] == "" { // the tab has been trimmed
		return "\t", true
	}
	return line[4:], true
}

// isTitle says whether a line above a header can be dropped without losing a proxy. err is the
// result of parsing it as one.
func isTitle(line string, err error) bool {
	return err == errShape && !anotherProxy.MatchString(" "+line+" ")
}

// headerAt reads the first row of text as a header.
func headerAt(text string, line int, delimiter rune, format Format) (table, bool) {
	header, body, err := splitRow(text, delimiter)
	if err != nil || len(header) < 2 {
		return table{}, false
	}

	t := table{
		delimiter: delimiter,
		header:    header,
		body:      body,
		line:      line + strings.Count(text[:len(text)-len(body)], "\n"),
	}

	commented := strings.HasPrefix(header[0], "#") && (header[0] != "#" || delimiter == ' ')
	for _, name := range header {
		t.columns = append(t.columns, columnNamed(name))
	}

	// Any sentence splits at spaces, so there every word must name a column.
	if !t.has(fieldAddress) || delimiter == ' ' && t.has(fieldNone) {
		return table{}, false
	}

	hasPort := t.has(fieldPort) || t.has(fieldHTTPPort) || t.has(fieldSOCKSPort)
	if !commented && hasPort {
		return t, true
	}
	if delimiter == ' ' && !hasPort && (t.has(fieldHTTPFlag) || t.has(fieldSOCKS4Flag) || t.has(fieldSOCKS5Flag)) {
		return table{}, false // a title such as "SOCKS5 proxies"
	}

	// This could also be a comment, or a title such as "Proxy,,,". The first row decides.
	for row := range strings.Lines(body) {
		if !isSkipped(trim(row)) {
			cells, _, err := splitRow(row, delimiter)
			if err != nil || commented && len(cells) != len(header) {
				break
			}
			if _, err = t.entry(cells, Options{Format: format}); err == nil || errors.Is(err, errUnreadLogin) {
				return t, true
			}

			// A row with a plausible host is a proxy with a fault, which readTable reports.
			_, err = t.entry(cells, Options{Format: Auto})
			return t, !commented && err != errHost && err != errNoAddress && err != errShape
		}
	}
	return table{}, false
}

func (t *table) has(f field) bool {
	return slices.ContainsFunc(t.columns, func(c column) bool { return c.field == f })
}

func (p *Parser) readTable(t table) error {
	unread := t.unreadColumns()
	if len(unread) > 0 && t.has(fieldUsername) && !t.has(fieldPassword) && !t.has(fieldSOCKSPassword) {
		return atLine(t.line-1,
			errors.New("the header has a user name but no column named password; name the columns with --columns"))
	}

	p.hasLinks = p.hasLinks || slices.ContainsFunc(t.header, namesChangeIPLink)
	before := len(p.entries)
	for text, line := t.body, t.line; text != ""; {
		first, below, _ := strings.Cut(text, "\n")
		if isSkipped(trim(first)) {
			text, line = below, line+1
			continue
		}

		cells, rest, err := splitRow(text, t.delimiter)
		switch {
		case err != nil:
			rest = below
			err = p.take(Position{Number: line}, first, Entry{}, err)
		case !slices.Equal(cells, t.header): // Joined exports repeat the header.
			e, cause := t.entry(cells, p.options)
			err = p.take(Position{Number: line}, first, e, cause)
		}

		if err != nil {
			return err
		}
		text, line = rest, line+strings.Count(text[:len(text)-len(rest)], "\n")
	}

	hasLogin := slices.ContainsFunc(p.entries[before:], func(e Entry) bool { return e.Username != "" })
	if len(unread) > 0 && !hasLogin && p.options.Notify != nil {
		p.options.Notify(fmt.Sprintf("The entries have no credentials, and these columns were not read: %s. If they hold the login, name them with --columns.",
			strings.Join(unread, ", ")))
	}
	return nil
}

// unreadColumns returns the numbers of the header's columns that have an unknown name.
func (t *table) unreadColumns() (numbers []string) {
	for i, c := range t.columns {
		if !t.named && c.field.isUnread() && t.header[i] != "" {
			numbers = append(numbers, strconv.Itoa(i+1))
		}
	}
	return numbers
}

func (t *table) entry(cells []string, options Options) (Entry, error) {
	var r record
	for i, c := range t.columns {
		switch {
		case i < len(cells):
			r.set(c, cells[i])
		case c.field == fieldPassword && r.values[fieldUsername] != "",
			c.field == fieldSOCKSPassword && r.values[fieldSOCKSUsername] != "":
			return Entry{}, errors.New("the row ends before its password")
		}
	}

	e, err := r.entry(options)
	if err == nil && len(cells) > len(t.columns) && strings.Join(cells[len(t.columns):], "") != "" {
		return Entry{},
			errors.New("the row has more cells than the header; put a value that contains the delimiter in double quotes")
	}
	if err == nil && r.losesLogin(e, options) {
		return Entry{}, fmt.Errorf("%w; name the columns with --columns, or pass --format csv to ignore it",
			errUnreadLogin)
	}
	return e, err
}

// splitRow returns the cells of the first row of text, and the text after it. Unlike encoding/csv
// it allows padding around quotes, keeps it inside them, where it can belong to a password, and
// reads Excel's ="007".
func splitRow(text string, delimiter rune) (cells []string, rest string, err error) {
	padding := func(r rune) bool { return r != '\n' && r != delimiter && isPadding(r) }
	boundary := func(r rune) bool { return r == '\n' || r == delimiter }
	for len(cells) < maxColumns {
		text = strings.TrimLeftFunc(text, padding)
		if strings.HasPrefix(text, `="`) {
			text = text[1:]
		}

		var cell string
		quoted := strings.HasPrefix(text, `"`)
		if quoted {
			if cell, text, err = cutQuoted(text); err != nil {
				return nil, "", err
			}
		}

		end := strings.IndexFunc(text, boundary)
		if end < 0 {
			end = len(text)
		}

		if bare := trim(text[:end]); !quoted {
			cell = bare
		} else if bare != "" {
			return nil, "", errors.New(`text follows a closing quote; write a quote inside a quoted value as ""`)
		}

		if cell != "" || quoted || delimiter != ' ' {
			cells = append(cells, cell)
		}
		r, size := utf8.DecodeRuneInString(text[end:])
		if text = text[end+size:]; size == 0 || r == '\n' {
			return cells, text, nil
		}
	}
	return nil, "", fmt.Errorf("the row has more than %d cells", maxColumns)
}

// cutQuoted reads the quoted value at the start of text.
func cutQuoted(text string) (value, rest string, err error) {
	for end := 1; ; end += 2 {
		next := strings.IndexByte(text[end:], '"')
		if next < 0 {
			return "", "", errors.New("a quote is not closed")
		}
		if end += next; !strings.HasPrefix(text[end:], `""`) {
			return strings.ReplaceAll(text[1:end], `""`, `"`), text[end+1:], nil
		}
	}
}
