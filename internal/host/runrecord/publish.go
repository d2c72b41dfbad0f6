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

// Publication is the record of this process. A nil *Publication has none.
type Publication struct {
	record *os.File
	remove func()
}

// Withdraw hides the run from other commands, and removes the directories that only its record has
// needed. Call it before the API gives up its port. It can be called again.
func (p *Publication) Withdraw() {
	if p != nil {
		p.remove()
	}
}

// End withdraws the record, and tells those who follow the run how it has ended.
func (p *Publication) End(e Ending) {
	if p != nil {
		p.remove()
		_ = json.NewEncoder(p.record).Encode(e) //nolint:errchkjson // Without it, a follower says that there is no summary.
		_ = p.record.Close()
	}
}

// Publish writes the record of this process. It counts until it is withdrawn or the process ends. The
// caller must call End.
func (d Dir) Publish(r Record) (*Publication, error) {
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

	p := &Publication{record: f, remove: sync.OnceFunc(func() {
		_ = os.Remove(filepath.Join(string(d), name))
		d.removeIfEmpty(parents)
	})}

	// The lock comes first, so that a record with content and without a lock is always stale.
	if err = lock(f); err == nil {
		_, err = f.Write(data)
	}
	if err != nil {
		p.End(Ending{})
		return nil, fmt.Errorf("writing a record in %s: %w", d, err)
	}

	_, _ = d.List() // This removes stale records, which would pile up if the user never watched a run.
	return p, nil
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
