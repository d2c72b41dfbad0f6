// Package layer builds container images from files, without a registry, a base image or a container
// engine. The output is reproducible, because entries are sorted and the current time is never
// recorded.
package layer

import (
	"archive/tar"
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"reflect"
	"slices"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

// Entry is one path of a layer: a directory, a symbolic link or a file. Dir, File, Copy and Symlink
// create entries. The owner is root unless UID and GID are set afterwards.
type Entry struct {
	// Path is the absolute path inside the image.
	Path string
	// Mode has the file type, the permissions and optionally fs.ModeSticky. The setuid and setgid
	// bits are ignored.
	Mode     fs.FileMode
	UID, GID int
	// A file's content is Data, or is read from the file Source. Target is the target of a link.
	Data   []byte
	Source string
	Target string
}

// Dir returns an entry for a directory. Missing parents of any entry are added with mode 0755.
func Dir(at string, perm fs.FileMode) Entry { return Entry{Path: at, Mode: fs.ModeDir | perm} }

// File returns an entry for a file that contains data.
func File(at string, perm fs.FileMode, data []byte) Entry {
	return Entry{Path: at, Mode: perm, Data: data}
}

// Copy returns an entry for a copy of the file source, which New reads.
func Copy(at string, perm fs.FileMode, source string) Entry {
	return Entry{Path: at, Mode: perm, Source: source}
}

// Symlink returns an entry for a symbolic link to target, which need not exist.
func Symlink(at, target string) Entry {
	return Entry{Path: at, Mode: fs.ModeSymlink | 0o777, Target: target}
}

// New returns a layer that is compressed with gzip and held in memory. It reads the source files.
// It fails if one cannot be read, if two different entries have the same path, or if an entry's
// parent is not a directory.
func New(entries ...Entry) (v1.Layer, error) {
	var b bytes.Buffer
	if err := archive(&b, entries); err != nil {
		return nil, err
	}
	open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(b.Bytes())), nil }
	return tarball.LayerFromOpener(open, tarball.WithCompressedCaching, tarball.WithMediaType(types.OCILayer))
}

// archive writes the entries as a tar archive, sorted by path.
func archive(to io.Writer, entries []Entry) error {
	tree, err := arrange(entries)
	if err != nil {
		return err
	}

	w := tar.NewWriter(to)
	for _, at := range slices.Sorted(maps.Keys(tree)) {
		if err := write(w, tree[at]); err != nil {
			return fmt.Errorf("%s: %w", at, err)
		}
	}
	return w.Close()
}

// arrange returns the entries by path, and adds their missing parent directories.
func arrange(entries []Entry) (map[string]Entry, error) {
	tree := map[string]Entry{}
	for _, e := range entries {
		if !path.IsAbs(e.Path) || path.Clean(e.Path) != e.Path || e.Path == "/" {
			return nil, fmt.Errorf("%q is not a clean absolute path", e.Path)
		}
		if other, ok := tree[e.Path]; ok && !reflect.DeepEqual(other, e) {
			return nil, fmt.Errorf("%s: two entries differ", e.Path)
		}
		tree[e.Path] = e
	}

	for _, e := range entries {
		for dir := path.Dir(e.Path); dir != "/"; dir = path.Dir(dir) {
			switch above, ok := tree[dir]; {
			case !ok:
				tree[dir] = Dir(dir, 0o755)
			case !above.Mode.IsDir():
				return nil, fmt.Errorf("%s lies below %s, which is no directory", e.Path, dir)
			}
		}
	}
	return tree, nil
}

func write(w *tar.Writer, e Entry) error {
	h := &tar.Header{
		Name: e.Path[1:], Uid: e.UID, Gid: e.GID, Mode: int64(e.Mode.Perm()),
		ModTime: time.Unix(0, 0), // the current time would give every build another digest
	}
	if e.Mode&fs.ModeSticky != 0 {
		h.Mode |= 0o1000
	}

	data := e.Data
	switch {
	case e.Mode.IsDir():
		h.Typeflag, h.Name = tar.TypeDir, h.Name+"/"
	case e.Mode&fs.ModeSymlink != 0:
		h.Typeflag, h.Linkname = tar.TypeSymlink, e.Target
	case e.Mode.IsRegular():
		if e.Source != "" {
			var err error
			if data, err = os.ReadFile(e.Source); err != nil {
				return err
			}
		}
		h.Typeflag, h.Size = tar.TypeReg, int64(len(data))
	default:
		return fmt.Errorf("no file, directory or link: %v", e.Mode)
	}

	if err := w.WriteHeader(h); err != nil {
		return err
	}
	_, err := w.Write(data)
	return err
}
