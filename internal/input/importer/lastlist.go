package importer

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"time"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"

	"github.com/egress-proxies/egress-proxies-operator/internal/input/proxylist"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/textfile"
)

// lastListVersion is that of the format of storedList.
const lastListVersion = 1

// LastList keeps the last good download of a list, from which epx serve starts while the vendor's
// API is down.
type LastList interface {
	// SaveLastList replaces the copy with data, which contains passwords.
	SaveLastList(data []byte) error
	// LastList returns fs.ErrNotExist if there is no copy.
	LastList() ([]byte, error)
}

// storedList has the pages as they were sent, so that a later start reads them with its own flags
// and credentials.
type storedList struct {
	Version int `json:"version"`
	// Origin is the result of options.origin.
	Origin     string    `json:"origin"`
	Downloaded time.Time `json:"downloaded"`
	Pages      [][]byte  `json:"pages"`
}

// outage says why the last good list is used, and when that was downloaded.
type outage struct {
	cause      error
	downloaded time.Time
}

// origin identifies a list without its token. It covers the Authorization header, because some
// vendors have one URL for all accounts.
func (o *options) origin() string {
	return fmt.Sprintf("%x", sha256.Sum256([]byte(o.url+"\n"+o.authorization)))
}

// saveLastList keeps c if it is a download. A failure must not stop a crawl, so it only results in
// a warning.
func (o *options) saveLastList(c content) (warning string) {
	if o.lastList == nil || len(c.pages) == 0 {
		return ""
	}

	data, err := json.Marshal(storedList{
		Version:    lastListVersion,
		Origin:     o.origin(),
		Downloaded: time.Now().UTC(),
		Pages:      c.pages,
	})
	if err == nil {
		err = o.lastList.SaveLastList(data)
	}

	if err != nil {
		return fmt.Sprintf("Warning: the list could not be saved for the next start: %v.", err)
	}
	return ""
}

// fallBack returns the last good list in place of one that has failed with cause. Otherwise its
// error wraps cause.
func (o *options) fallBack(cause error) (content, error) {
	if o.lastList == nil || o.url == "" {
		return content{}, cause
	}

	// A rejected token does not recover by itself, and the proxies may belong to another customer
	// by now.
	if status, ok := errors.AsType[*statusError](cause); ok && status.deniesAccess() {
		return content{}, cause
	}

	c, downloaded, err := o.readLastList()
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return content{}, cause
	case err != nil:
		return content{}, fmt.Errorf("%w\nThe last good list cannot be used either: %w", cause, err)
	}
	c.outage = &outage{cause, downloaded}
	return c, nil
}

// readLastList returns fs.ErrNotExist also for the copy of another list. Errors quote nothing from
// the copy.
func (o *options) readLastList() (c content, downloaded time.Time, err error) {
	data, err := o.lastList.LastList()
	if err != nil {
		return c, downloaded, err
	}

	var stored storedList
	switch err := json.Unmarshal(data, &stored); {
	case stored.Version > lastListVersion:
		return c, downloaded, fmt.Errorf("it has format version %d, which needs a newer epx", stored.Version)
	case err != nil || stored.Version != lastListVersion:
		return c, downloaded, errors.New("it is damaged")
	case stored.Origin != o.origin():
		return c, downloaded, fs.ErrNotExist
	}

	parser := proxylist.NewParser(o.list)
	for _, page := range stored.Pages {
		if _, err := parser.Page(asUTF8(page)); err != nil {
			return c, downloaded, err
		}
	}

	c.entries, err = parser.Entries()
	c.skipped = parser.Skipped()
	return c, stored.Downloaded.Local(), err
}

// asUTF8 converts a stored page. Releases up to 0.10.0 also saved pages in UTF-32, in UTF-16 without
// a byte order mark, and in Windows-1252. A list begins with such a mark or an ASCII character.
func asUTF8(page []byte) []byte {
	from := encoding.Nop
	switch page = bytes.TrimPrefix(page, []byte("\ufeff")); {
	case bytes.HasPrefix(page, []byte("\xff\xfe\x00\x00")), bytes.HasPrefix(page, []byte("\x00\x00\xfe\xff")):
		from = utf32.UTF32(utf32.BigEndian, utf32.UseBOM)
	case bytes.IndexByte(page, 0) == 0:
		from = unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM)
	case bytes.IndexByte(page, 0) == 1:
		from = unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)
	case !utf8.Valid(textfile.Decode(page)):
		from = charmap.Windows1252
	}
	page, _ = from.NewDecoder().Bytes(page) // These decoders replace what they cannot read.
	return page
}
