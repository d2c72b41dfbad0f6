package embedded

import (
	"fmt"

	"github.com/egress-proxies/egress-proxies-operator/internal/input/manifest"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/filewatch"
)

// File is a file of objects, as it was last read.
type File struct {
	Path string
	Data []byte
	// Err is why it could not be read, or nil.
	Err error
	// Stored marks the file in which epx serve keeps the objects of commands. Unlike a user's file,
	// it can be empty.
	Stored bool
}

// Source is an argument of -f: one file, or a directory with any number of them.
type Source struct {
	Path        string
	IsDirectory bool
	Files       []File
}

// FilesOf returns the files of all sources.
func FilesOf(sources []Source) (files []File) {
	for _, source := range sources {
		files = append(files, source.Files...)
	}
	return files
}

// ReadDirectory reads the manifests of a directory. If that fails, the only File of the result has
// the error.
func ReadDirectory(path string) Source {
	files, err := readManifests(path)
	if err != nil {
		files = []File{{Path: path, Err: err}}
	}
	return Source{Path: path, IsDirectory: true, Files: files}
}

func readManifests(directory string) (files []File, err error) {
	paths, err := manifest.FilesIn(directory)
	if err != nil {
		return nil, err
	}

	size := 0
	for _, path := range paths {
		data, err := filewatch.Read(path, manifest.MaxBytes)
		if err != nil {
			return nil, err
		}
		if size += len(data); size > manifest.MaxBytes {
			return nil, fmt.Errorf("the manifests in %s are larger than %d MiB together",
				directory, manifest.MaxBytes>>20)
		}
		files = append(files, File{Path: path, Data: data})
	}
	return files, nil
}

// reread returns what s has now.
func (s Source) reread() Source {
	if s.IsDirectory {
		return ReadDirectory(s.Path)
	}
	data, err := filewatch.Read(s.Path, manifest.MaxBytes)
	return Source{Path: s.Path, Files: []File{{Path: s.Path, Data: data, Err: err}}}
}

// content returns bytes that differ whenever the files of s do.
func (s Source) content() (all []byte, err error) {
	for _, file := range s.Files {
		if file.Err != nil {
			return nil, file.Err
		}
		all = fmt.Appendf(all, "%q %d\n%s", file.Path, len(file.Data), file.Data)
	}
	return all, nil
}
