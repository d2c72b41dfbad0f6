package job

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/sitememory"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store/file"
)

func (j Job) memoryFile() string { return filepath.Join(j.dir, "memory.db") }

// LoadMemory fills m with what the job's earlier runs have learned. After an error, m has as much as
// could be read.
func (j Job) LoadMemory(ctx context.Context, m *sitememory.Memory) error {
	defer m.Loaded()
	s := file.New(j.memoryFile())
	loaded, err := s.Load(ctx, m.Restore)
	if loaded.SetAside != "" && err == nil { // Nobody could repair it.
		err = errors.Join(fmt.Errorf("%s was damaged, so a new one was begun", j.memoryFile()), os.Remove(loaded.SetAside))
	}
	return errors.Join(err, s.Close())
}

// SaveMemory stores m, which LoadMemory has filled.
func (j Job) SaveMemory(ctx context.Context, m *sitememory.Memory) error {
	s := file.New(j.memoryFile())
	_, err := s.Load(ctx, func([]store.Entry) {})
	if err == nil {
		err = s.Write(ctx, store.Batch{Entries: m.Changes(true, time.Now()), Epoch: rand.Text()})
	}
	return errors.Join(err, s.Close())
}
