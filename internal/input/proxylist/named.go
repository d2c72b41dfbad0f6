package proxylist

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// skipColumn stands in Options.Columns for a field that is not read.
const skipColumn = "-"

// CheckColumns returns an error if names is not a valid value of Options.Columns.
func CheckColumns(names []string) error {
	if len(names) == 0 {
		return nil
	}

	t := namedTable(names)
	for i, c := range t.columns {
		if c.field.isUnread() && trim(names[i]) != skipColumn {
			return fmt.Errorf("name %d is unknown; use host, port, proxy (for host:port or a whole line), user, pass, protocol, country, city, "+
				"or %s to skip a field", i+1, skipColumn)
		}
	}

	if !t.has(fieldAddress) {
		return errors.New("one of the names must be host or proxy")
	}
	return nil
}

func namedTable(names []string) table {
	t := table{named: true}
	for _, name := range names {
		t.columns = append(t.columns, columnNamed(name))
	}
	return t
}

// readNamedTable reads a list whose columns the user has named. The names replace the list's own header.
func (p *Parser) readNamedTable(text string) error {
	t := namedTable(p.options.Columns)
	if own, found := findTable(text, p.options.Format); found {
		if len(own.columns) != len(t.columns) {
			return atLine(own.line-1,
				fmt.Errorf("the header has %d columns, but --columns names %d", len(own.columns), len(t.columns)))
		}
		own.columns, own.named = t.columns, true
		return p.readTable(own)
	}

	for t.body, t.line = text, 1; t.body != ""; t.line++ {
		line, rest, _ := strings.Cut(t.body, "\n")
		if !isSkipped(trim(line)) {
			err := t.chooseDelimiter(line, p.options)
			if err == nil {
				return p.readTable(t)
			}

			// A line without any address is a title, or a header in unknown words.
			if strings.Contains(line, ".") || strings.Contains(line, "::") ||
				slices.ContainsFunc(strings.FieldsFunc(line, isSeparator), isDigits) {
				if err := p.take(Position{Number: t.line}, line, Entry{}, err); err != nil {
					return err
				}
			}
		}
		t.body = rest
	}
	return nil
}

func isSeparator(r rune) bool { return r == ':' || strings.ContainsRune(delimiters, r) }

// chooseDelimiter sets the first delimiter with which row is a proxy. Here the colon is one too.
func (t *table) chooseDelimiter(row string, options Options) error {
	problem := fmt.Errorf("does not have the %d fields that --columns names", len(t.columns))
	for _, t.delimiter = range delimiters + ":" {
		cells, _, err := splitRow(row, t.delimiter)
		if err != nil || len(cells) < min(2, len(t.columns)) {
			continue
		}
		if _, err = t.entry(cells, options); err == nil {
			return nil
		}
		if len(cells) == len(t.columns) {
			problem = err
		}
	}
	return problem
}
