// Package overlay lets the tools build with changed sources, while the files themselves stay as they are.
package overlay

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strconv"
)

// Sources maps the absolute path of a file, which need not exist, to the text that the compiler
// gets for it.
type Sources map[string]string

// Write stores the sources in a new directory within dir, and returns the file for go build -overlay.
func (s Sources) Write(dir string) (string, error) {
	dir, err := os.MkdirTemp(dir, "overlay")
	if err != nil {
		return "", err
	}

	replacements := map[string]string{}
	for path, source := range s {
		replacement := filepath.Join(dir, strconv.Itoa(len(replacements))+".go")
		replacements[path] = replacement
		if err := os.WriteFile(replacement, []byte(source), 0o600); err != nil {
			return "", err
		}
	}

	encoded, err := json.Marshal(map[string]any{"Replace": replacements})
	if err != nil {
		return "", err
	}
	file := filepath.Join(dir, "overlay.json")
	return file, os.WriteFile(file, encoded, 0o600)
}
