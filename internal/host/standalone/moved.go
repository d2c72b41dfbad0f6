package standalone

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/input/importer"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/yamledit"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/atomicfile"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/installations"
)

// followMove updates the absolute paths in a data directory that was moved or restored to another
// path. The caller holds the lock of the providers file.
func (s *supervisor) followMove(ctx context.Context) error {
	if s.state.Path == "" {
		s.state.Path = s.guessPath(ctx)
	}
	m := move{from: s.state.Path, to: s.dir}
	if sameFile(string(m.from), string(m.to)) { // Running proxies depend on the path with which they were started.
		return nil
	}

	// The steps can be repeated after a crash, but they remove what guessPath relies on.
	if err := writeJSON(s.dir.path(stateFile), s.state); err != nil {
		return err
	}
	if err := errors.Join(s.moveProviders(ctx, m), m.imports(),
		installations.Move(s.dir.path(installationsFile), m.path)); err != nil {
		return fmt.Errorf("the data directory was at %s, and its paths could not be updated: %w", m.from, err)
	}

	s.state.Path = s.dir
	s.notify(fmt.Sprintf("The data directory was at %s, so the paths in its files were updated.", m.from))
	return nil
}

// guessPath returns where a release that did not record the path has used the directory. In doubt
// that is the present path, because changing the stateDir of running instances would replace them.
func (s *supervisor) guessPath(ctx context.Context) Dir {
	text, _ := s.dir.ReadProviders(ctx) // The operator reports a file that cannot be read.
	values, _ := yamledit.Decode(text)
	all, _ := installations.Read(s.dir.path(installationsFile))
	ranAt := func(d Dir) bool {
		return slices.ContainsFunc(all, func(i installations.Installation) bool { return i.Providers == d.Providers() })
	}
	guess := s.dir
	if ranAt(s.dir) {
		return guess
	}

	mapStrings(values, func(path string) string {
		d := Dir(filepath.Dir(path))
		if filepath.Base(string(d)) == credentialsDir {
			d = Dir(filepath.Dir(string(d)))
		} else if filepath.Base(path) != proxiesDir {
			return path
		}

		// A state directory that is in no data directory is in use by this one.
		inUse := exists(d.path(proxiesDir)) && !exists(d.path(stateFile))
		if filepath.IsAbs(path) && !inUse && (ranAt(d) || digest(text) == s.state.ProvidersDigest) {
			guess = d
		}
		return path
	})
	return guess
}

func (s *supervisor) moveProviders(ctx context.Context, m move) error {
	before, err := s.dir.ReadProviders(ctx)
	if err != nil || !exists(s.dir.Providers()) {
		return err
	}

	values, err := yamledit.Decode(before)
	after := before
	if err == nil {
		mapStrings(values, m.path)
		after, err = yamledit.Rewrite(before, values)
	}

	if err != nil {
		return fmt.Errorf("%s: %w", s.dir.Providers(), err)
	}
	if s.state.ProvidersDigest == digest(before) {
		s.state.ProvidersDigest = digest(after)
	}
	return s.dir.ReplaceProviders(before, after)
}

// mapStrings replaces each string in a decoded YAML value. It changes mappings and lists in place.
func mapStrings(value any, replace func(string) string) any {
	switch value := value.(type) {
	case string:
		return replace(value)
	case map[string]any:
		for key, child := range value {
			value[key] = mapStrings(child, replace)
		}
	case []any:
		for i, child := range value {
			value[i] = mapStrings(child, replace)
		}
	}
	return value
}

// move is a change of a data directory's path.
type move struct{ from, to Dir }

// path returns the new path of a file that has moved with the directory, and any other text as it is.
func (m move) path(old string) string {
	name, inside := strings.CutPrefix(old, string(m.from)+string(filepath.Separator))
	// A backup can lack the state directory, which is empty without instances.
	if inside && (name == proxiesDir || name == providersFile || exists(m.to.path(name))) {
		return m.to.path(name)
	}
	return old
}

func (m move) imports() error {
	entries, _ := os.ReadDir(m.to.path(importsDir)) // Without the directory, there are none.
	for _, entry := range entries {
		path := m.to.path(importsDir, entry.Name())
		data, _ := os.ReadFile(path) // The repeater reports a file that cannot be read.
		if moved := importer.MoveSaved(data, m.path); moved != nil {
			if err := atomicfile.WriteExclusive(path, moved); err != nil {
				return err
			}
		}
	}
	return nil
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

func sameFile(a, b string) bool {
	first, errFirst := os.Stat(a)
	second, errSecond := os.Stat(b)
	return errFirst == nil && errSecond == nil && os.SameFile(first, second)
}
