package check

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/proxylist"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/atomicfile"
)

// checkWritable finds a wrong --write-working before the check has taken its time. path can be empty.
func checkWritable(path string) error {
	if path == "" {
		return nil
	}

	info, err := os.Lstat(path)
	isSpecial := err == nil && !info.Mode().IsRegular()
	if isSpecial || path == "-" {
		return exit.Usagef("--write-working must name a regular file, because the list contains passwords")
	}
	if err := atomicfile.CheckWritable(path); err != nil {
		return exit.Usagef("--write-working: %w", err)
	}
	return nil
}

// writeList replaces the file in one step, so that epx serve never reloads half of it, and an
// earlier mode does not stay.
func writeList(path string, entries []*proxylist.Entry) error {
	data, err := encodeList(path, entries)
	if err != nil {
		return err
	}
	return atomicfile.Write(path, data)
}

func encodeList(path string, entries []*proxylist.Entry) (data []byte, err error) {
	if strings.EqualFold(filepath.Ext(path), ".json") {
		data, err = json.MarshalIndent(entries, "", "  ") //nolint:gosec // the user has asked for the passwords
		return append(data, '\n'), err
	}
	for _, e := range entries {
		data = append(data, e.URL()+"\n"...)
	}
	return data, nil
}

func isSameFile(a, b string) bool {
	first, err := os.Stat(a)
	if err != nil {
		return false
	}
	second, err := os.Stat(b)
	return err == nil && os.SameFile(first, second)
}
