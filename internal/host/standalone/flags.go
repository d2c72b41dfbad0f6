package standalone

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/textfile"
)

// flagsVersion is that of the format of the saved flags.
const flagsVersion = 1

// Flags has the values of flags by their names. A flag that can be repeated has several.
type Flags map[string][]string

type savedFlags struct {
	Version int   `json:"version"`
	Flags   Flags `json:"flags"`
}

// FlagsFile returns the path of the saved flags. Users may edit it.
func (d Dir) FlagsFile() string { return d.path(flagsFile) }

// SavedFlags returns none if there is no such file.
func (d Dir) SavedFlags() (Flags, error) {
	data, err := os.ReadFile(d.FlagsFile())
	if errors.Is(err, fs.ErrNotExist) {
		return Flags{}, nil
	} else if err != nil {
		return nil, d.withOwnerAdvice(err)
	}

	var saved savedFlags
	var syntax *json.SyntaxError
	data = textfile.Decode(data)
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.DisallowUnknownFields()

	switch err := decoder.Decode(&saved); { // The parser's message could quote a secret.
	case saved.Version > flagsVersion:
		return nil, fmt.Errorf("%s has format version %d, which needs a newer epx", d.FlagsFile(), saved.Version)
	case errors.As(err, &syntax):
		line := 1 + bytes.Count(data[:min(int(syntax.Offset), len(data))], []byte("\n"))
		return nil, fmt.Errorf("%s:%d: this is not JSON, which allows no comments and no comma after the last entry",
			d.FlagsFile(), line)
	case err != nil || decoder.More() || saved.Version != flagsVersion || saved.Flags == nil:
		return nil, fmt.Errorf(`%s must be JSON like {"version": 1, "flags": {"public-host": ["crawl.example"]}}; correct it or delete it`,
			d.FlagsFile())
	}
	return saved.Flags, nil
}

// SaveFlags replaces the saved flags.
func (d Dir) SaveFlags(flags Flags) error {
	return writeJSON(d.FlagsFile(), savedFlags{Version: flagsVersion, Flags: flags})
}
