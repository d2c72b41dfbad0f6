package scratch

import "os"

// Folder is the temporary directory of one process.
type Folder struct{ Path string }

// New creates a directory below parent. On Windows, it removes no directory of another process.
func New(parent string) (*Folder, error) {
	path, err := os.MkdirTemp(parent, "egress-proxies-operator-")
	if err != nil {
		return nil, err
	}
	return &Folder{path}, nil
}

// Close removes the directory and everything in it.
func (f *Folder) Close() error { return os.RemoveAll(f.Path) }
