package job

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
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

// ForgetSite drops what the job remembers about host, and reports whether there was anything. It fails
// with ErrRunning while a run lasts.
func (j Job) ForgetSite(ctx context.Context, host string) (hasForgotten bool, _ error) {
	if _, err := os.Stat(j.memoryFile()); errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	unlock, err := j.Lock()
	if err != nil {
		return false, err
	}
	defer unlock()

	var m sitememory.Memory
	if err := j.LoadMemory(ctx, &m); err != nil {
		return false, err
	}
	// Only a run has the job's Sites. One of them may join a domain and its subdomains.
	m.Forget("", func(_, other string) bool {
		isSameSite := strings.HasSuffix("."+host, "."+other) || strings.HasSuffix(other, "."+host)
		hasForgotten = hasForgotten || isSameSite
		return isSameSite
	})
	if !hasForgotten {
		return false, nil
	}
	return true, j.SaveMemory(ctx, &m)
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
