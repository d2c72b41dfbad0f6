// Package proxylist parses the proxy lists that vendors export and people save: lines, tables and JSON.
//
// A list is accepted whole or not at all, unless the caller allows a partial list or skips invalid
// entries (invalid.go). A line is accepted only if it has exactly one reading. Any part of a list can
// be a password, so errors give line numbers and never quote the input.
package proxylist

import (
	"errors"
	"fmt"
	"hash/maphash"
	"slices"
	"strings"
)

// The limits of one list, over all of its pages. Duplicates count as entries.
const (
	MaxEntries = 100_000
	MaxBytes   = 64 << 20
)

// ErrTooLarge is the error for a list of more than MaxBytes.
var ErrTooLarge = fmt.Errorf("the list is larger than %d MiB; split it into several sources", MaxBytes>>20)

var (
	errTooMany = fmt.Errorf("the list has more than %d entries; split it into several sources", MaxEntries)
	errEmpty   = errors.New("no proxies found")
)

// Format names the layout of a list.
type Format string

// The formats. Those that name the shape of a line also apply to a line in a table cell or JSON
// string, and they accept a scheme:// prefix and a plain host:port. Auto accepts a host name
// without a dot only if it is localhost or in a URL.
const (
	Auto       Format = "auto"
	HostPort   Format = "host:port"
	HostFirst  Format = "host:port:user:pass"
	UserFirst  Format = "user:pass:host:port"
	UserAtHost Format = "user:pass@host:port"
	HostAtUser Format = "host:port@user:pass"
	CSV        Format = "csv"
	JSON       Format = "json"
)

// Formats returns the name of every format.
func Formats() []string {
	return []string{
		string(Auto), string(HostPort), string(HostFirst), string(UserFirst),
		string(UserAtHost), string(HostAtUser), string(CSV), string(JSON),
	}
}

// Schemes returns the values of Entry.Scheme.
func Schemes() []string { return []string{schemeHTTP, schemeHTTPS, schemeSOCKS5} }

// Options supplies what a list does not say. The zero value detects the format and assumes http.
type Options struct {
	// Format is one of Formats.
	Format Format
	// Scheme is one of Schemes. It applies to entries that name none, and selects among several
	// that an entry offers.
	Scheme string
	// Username and Password apply to entries without credentials.
	Username, Password string
	// Columns names the fields of each line in their order, in place of a header. It must pass
	// CheckColumns.
	Columns []string
	// SkipInvalid leaves out invalid entries. An ambiguous list and an error page are still rejected.
	SkipInvalid bool
	// AllowPartial accepts a list whose further pages cannot be fetched, and tells Notify. It is for
	// callers that delete nothing because it is missing from the list.
	AllowPartial bool
	// Notify, if set, is given a sentence about a part of the list that was not read and may matter.
	Notify func(string)
}

// Parser collects the entries of a list from one or more pages. Do not use it after an error.
type Parser struct {
	options Options
	entries []Entry
	// bytes and count are the totals so far, including duplicates and invalid entries.
	bytes, count int
	// page is the number of the current page.
	page     int
	problems Problems
	// announced is the number of entries that the list says it has.
	announced int
	// hasMore says that the latest page is not the last of the list.
	hasMore bool
	// hasLinks says that the list has change-IP links.
	hasLinks bool
}

// NewParser returns a parser without entries.
func NewParser(options Options) *Parser {
	if options.Format == "" {
		options.Format = Auto
	}
	return &Parser{options: options}
}

// Parse returns the distinct entries of a list that has a single page, in their order.
func Parse(data []byte, options Options) ([]Entry, error) {
	return NewParser(options).OnlyPage(data)
}

// OnlyPage is Page followed by Entries, for a list that has a single page.
func (p *Parser) OnlyPage(data []byte) ([]Entry, error) {
	next, err := p.Page(data)
	if err != nil {
		return nil, err
	}
	if next != "" && !p.options.AllowPartial {
		return nil, errors.New("this is only one page of the list, because it links to a next page; import from the vendor's URL instead")
	}
	return p.Entries()
}

// Page adds the entries of one page. If the page links to another, it returns that URL, which may
// be relative and may hold a token.
func (p *Parser) Page(data []byte) (next string, err error) {
	p.page++
	p.hasMore = false
	entriesBefore, problemsBefore := len(p.entries), len(p.problems)
	if next, err = p.readPage(data); err != nil {
		return "", err
	}

	problems := p.problems[problemsBefore:]
	slices.SortStableFunc(problems, func(a, b Problem) int { return a.Number - b.Number })
	if err := problems.checkPage(len(p.entries) - entriesBefore); err != nil {
		return "", err
	}

	for i := range problems {
		problems[i].Page = p.page
	}
	return next, nil
}

func (p *Parser) readPage(data []byte) (next string, err error) {
	if p.bytes += len(data); p.bytes > MaxBytes {
		return "", ErrTooLarge
	}

	text, err := decode(data)
	if err != nil {
		return "", err
	}
	if p.entries == nil {
		p.entries = make([]Entry, 0, min(strings.Count(text, "\n")+1, MaxEntries))
	}

	p.hasLinks = p.hasLinks || hasChangeIPLink(text)
	format := p.options.Format
	if format == JSON || format != CSV && looksLikeJSON(text) {
		if len(p.options.Columns) > 0 {
			return "", errors.New("this is JSON, to which --columns does not apply")
		}
		return p.readJSON(text)
	}

	before := p.count
	text = replaceUnicodeLineEnds(text)
	if len(p.options.Columns) > 0 {
		err = p.readNamedTable(text)
	} else if table, found := findTable(text, format); found {
		err = p.readTable(table)
	} else {
		err = p.readLines(text)
	}

	if err == nil && p.count == before {
		err = errEmpty
	}
	return "", err
}

// Entries returns the distinct entries of all pages, in their order. It fails if there are none, if
// the list is partial and may not be, or if some are invalid and may not be skipped.
func (p *Parser) Entries() ([]Entry, error) {
	if p.count == 0 {
		return nil, errEmpty
	}
	if len(p.entries) == 0 {
		return nil, errors.New(p.problems.String())
	}
	if len(p.problems) > 0 && !p.options.SkipInvalid {
		return nil,
			fmt.Errorf("%s\nCorrect the list, or pass --skip-invalid to use the %d of %d entries that are valid",
				p.problems, len(p.entries), p.count)
	}
	if err := p.checkWhole(); err != nil {
		return nil, err
	}

	if p.hasLinks && p.options.Notify != nil {
		p.options.Notify(changeIPNotice)
	}
	p.entries = distinct(p.entries)
	return slices.Clip(p.entries), nil
}

// checkWhole returns an error if the list says that it has more than was read, unless that is allowed.
func (p *Parser) checkWhole() error {
	var sign string
	switch {
	case p.count < p.announced:
		sign = fmt.Sprintf("it announces more entries than the %d that it has", p.count)
	case p.hasMore:
		sign = "it has a next page that cannot be fetched"
	default:
		return nil
	}

	text := "the list is partial: " + sign + "; ask the vendor for a larger page or a plain list"
	if !p.options.AllowPartial {
		return errors.New(text)
	}
	if p.options.Notify != nil {
		p.options.Notify("Warning: " + text + ". The entries that were read are used.")
	}
	return nil
}

// Skipped returns the invalid entries that Entries has left out.
func (p *Parser) Skipped() Problems { return p.problems }

// take records the result of reading text, which is either e or the cause of its being invalid. An
// error ends the list.
func (p *Parser) take(at Position, text string, e Entry, cause error) error {
	p.count++
	if p.count > MaxEntries {
		return errTooMany
	}

	if cause == nil {
		e.Number = at.Number
		cause = p.add(e)
	}

	if cause != nil {
		p.problems = append(p.problems, Problem{Position: at, Cause: cause.Error(), kind: kindOf(text, cause)})
	}
	return nil
}

// add completes, checks and keeps e.
func (p *Parser) add(e Entry) error {
	if e.Scheme == "" {
		e.Scheme = p.options.Scheme
	}
	if e.Scheme == "" {
		e.Scheme = schemeHTTP
	}
	if e.Username == "" && e.Password == "" {
		e.Username, e.Password = p.options.Username, p.options.Password
	}

	if err := CheckCredentials(e.Scheme, e.Username, e.Password); err != nil {
		return err
	}
	p.entries = append(p.entries, e)
	return nil
}

// distinct removes the later duplicates in place. It hashes first and keys the map by hash: with
// whole identities as keys, or with lookups between the lines, a large list outgrows the CPU cache
// and takes disproportionately long.
func distinct(entries []Entry) []Entry {
	seed, hashes := maphash.MakeSeed(), make([]uint32, len(entries))
	for i := range entries {
		hashes[i] = uint32(maphash.Comparable(seed, entries[i].identity()) >> 32)
	}

	seen, kept := make(map[uint32]int32, len(entries)), int32(0)
	for i, hash := range hashes {
		first, taken := seen[hash]
		for taken && entries[first].identity() != entries[i].identity() {
			hash++
			first, taken = seen[hash]
		}

		if !taken {
			seen[hash], entries[kept] = kept, entries[i]
			kept++
		}
	}
	return entries[:kept]
}

func atLine(line int, err error) error { return fmt.Errorf("line %d: %w", line, err) }
