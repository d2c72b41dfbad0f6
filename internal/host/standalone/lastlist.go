package standalone

import "os"

// SaveLastList implements importer.LastList.
func (d Dir) SaveLastList(data []byte) error { return writeFile(d.path(lastListFile), data) }

// LastList implements importer.LastList.
func (d Dir) LastList() ([]byte, error) { return os.ReadFile(d.path(lastListFile)) }
