package runrecord

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"sync"
)

// createTries bounds the tries to create a record. One fails if another run ends at that moment,
// and removes the empty directory. The error depends on the moment and on the system.
const createTries = 20

// Publish writes the record of this process. It counts until withdraw is called or the process
// ends. Call withdraw before the API gives up its port. It also removes the directories that only
// this record has needed, and can be called again.
func (d Dir) Publish(r Record) (withdraw func(), err error) {
	data, err := json.Marshal(stored{Version: formatVersion, Network: networkID(), Record: r})
	if err != nil {
		return nil, err
	}

	// Processes in different containers can have the same ID.
	name := fmt.Sprintf("run-%d-%s.json", os.Getpid(), rand.Text())
	parents := d.missingParents()
	f, err := d.create(name)
	for try := 1; err != nil && try < createTries; try++ {
		f, err = d.create(name)
	}
	if err != nil {
		return nil, err
	}

	withdraw = sync.OnceFunc(func() {
		_ = f.Close() // Windows does not remove an open file.
		_ = os.Remove(filepath.Join(string(d), name))
		d.removeIfEmpty(parents)
	})

	// The lock comes first, so that a record with content and without a lock is always stale.
	if err = lock(f); err == nil {
		_, err = f.Write(data)
	}
	if err != nil {
		withdraw()
		return nil, fmt.Errorf("writing a record in %s: %w", d, err)
	}

	_, _ = d.List() // This removes stale records, which would pile up if the user never watched a run.
	return withdraw, nil
}

// create creates an empty record, which no child process inherits.
func (d Dir) create(name string) (*os.File, error) {
	if err := os.MkdirAll(string(d), 0o700); err != nil {
		return nil, err
	}

	root, err := d.open()
	if err != nil {
		return nil, err
	}
	defer root.Close() //nolint:errcheck // only read

	f, err := root.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, fmt.Errorf("creating a record in %s: %w", d, err)
	}
	return f, nil
}
