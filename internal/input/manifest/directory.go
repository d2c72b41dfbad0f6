package manifest

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// MaxFiles bounds the number of manifests in a directory.
const MaxFiles = 1000

// IsDirectory reports whether an argument of -f names a directory.
func IsDirectory(path string) bool {
	info, err := os.Stat(path)
	return path != "-" && err == nil && info.IsDir()
}

// HasFileName reports whether a file with this name counts as a manifest of its directory. Hidden
// files do not, because editors and the kubelet keep their own files under such names.
func HasFileName(name string) bool {
	return !strings.HasPrefix(name, ".") &&
		slices.Contains([]string{".yaml", ".yml", ".json"}, strings.ToLower(filepath.Ext(name)))
}

// FilesIn returns the paths of the manifests in a directory, in the order of their names. Like
// kubectl, it leaves out subdirectories.
func FilesIn(directory string) (paths []string, err error) {
	entries, err := os.ReadDir(directory)
	if err != nil {
		return nil, err
	}

	for _, entry := range entries {
		if path := filepath.Join(directory, entry.Name()); HasFileName(entry.Name()) && !IsDirectory(path) {
			paths = append(paths, path)
		}
	}

	if len(paths) > MaxFiles {
		return nil, fmt.Errorf("%s has more than %d manifests; put several objects into one file", directory, MaxFiles)
	}
	return paths, nil
}
