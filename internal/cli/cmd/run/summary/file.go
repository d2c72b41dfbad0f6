package summary

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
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
	f, err := createBeside(path)
	if err != nil {
		return err
	}
	_, err = f.WriteString("\n") // A full disk can still hold an empty file.
	return errors.Join(err, f.Close(), os.Remove(f.Name()))
}

// summaryStart matches the beginning of a Document, even if a tool such as jq has indented it.
var summaryStart = regexp.MustCompile(`^\s*\{\s*"version":\s*\d+,\s*"outcome":`)

// checkReplaceable accepts a writable file that is empty or a summary, so that a mistyped name does not cost the user a list or a spider.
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

// createBeside creates a file with mode 0600 in the directory of path.
func createBeside(path string) (*os.File, error) {
	f, err := os.CreateTemp(filepath.Dir(path), ".epx-summary-*")
	if err != nil {
		return nil, fmt.Errorf("cannot create a file in %s: %w", filepath.Dir(path), errors.Unwrap(err))
	}
	return f, nil
}

// WriteFile replaces the file in one step, so that a script never reads half of it, and an earlier mode does not stay.
func (d *Document) WriteFile(path string) error {
	f, err := createBeside(path)
	if err != nil {
		return err
	}
	defer os.Remove(f.Name()) //nolint:errcheck // the file is gone unless a step has failed
	if err := errors.Join(d.Encode(f), f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), path)
}

// Encode writes d as JSON on one line, so that a script can take it from the end of a log.
func (d *Document) Encode(w io.Writer) error {
	e := json.NewEncoder(w)
	e.SetEscapeHTML(false)
	return e.Encode(d)
}
