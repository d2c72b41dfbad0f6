package standalone

import (
	"os"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/atomicfile"
)

// SaveLastList implements importer.LastList.
func (d Dir) SaveLastList(data []byte) error {
	return atomicfile.WriteExclusive(d.path(lastListFile), data)
}

// LastList implements importer.LastList.
func (d Dir) LastList() ([]byte, error) { return os.ReadFile(d.path(lastListFile)) }
