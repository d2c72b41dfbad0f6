package summary

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/atomicfile"
)

// CheckFile returns an error if WriteFile would fail, or would replace another kind of file.
// It leaves an earlier summary alone, which the command may want to read.
func CheckFile(path string) error {
	info, err := os.Lstat(path)
	switch {
	case path == "-", err == nil && !info.Mode().IsRegular(): // WriteFile would replace a link or a device.
		return errors.New("it must be a regular file; -o json prints the summary")
	case err == nil:
		if err := checkReplaceable(path); err != nil {
			return err
		}
	case !errors.Is(err, os.ErrNotExist):
		return err
	}
	return atomicfile.CheckWritable(path)
}

// summaryStart matches the beginning of a Document, even if a tool such as jq has indented it.
var summaryStart = regexp.MustCompile(`^\s*\{\s*"version":\s*\d+,\s*"outcome":`)

// checkReplaceable accepts a writable file that is empty or a summary, so that a mistyped name does
// not cost the user a list or a spider.
func checkReplaceable(path string) error {
	const longestStart = 128
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()

	start, err := io.ReadAll(io.LimitReader(f, longestStart))
	if err != nil {
		return err
	}
	if len(start) > 0 && !summaryStart.Match(start) {
		return fmt.Errorf("%s exists and is not a summary; remove it, or choose another name", path)
	}
	return nil
}

// WriteFile replaces the file in one step, so that a script never reads half of it, and an earlier
// mode does not stay.
func (d *Document) WriteFile(path string) error {
	var line bytes.Buffer
	if err := d.Encode(&line); err != nil {
		return err
	}
	return atomicfile.Write(path, line.Bytes())
}

// Encode writes d as JSON on one line, so that a script can take it from the end of a log.
func (d *Document) Encode(w io.Writer) error {
	e := json.NewEncoder(w)
	e.SetEscapeHTML(false)
	return e.Encode(d)
}
