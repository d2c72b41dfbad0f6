package main

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"
)

// baseline is the result of running a test with every condition on.
type baseline struct {
	Took time.Duration
	// Outcome is what a generated world has printed. It is empty for an ordinary test.
	Outcome string
	// Untried has the keys of the conditions that have decided something in the test, and have not
	// been switched off for it yet.
	Untried []string
}

// finding is what is known about a condition. NoticedBy and Changes are the names of tests.
type finding struct {
	Decides   bool
	NoticedBy string
	Changes   string
}

// progress is kept in a file, so that a run can be resumed.
type progress struct {
	mu        sync.Mutex
	file      string
	Baselines map[string]baseline
	Findings  map[string]finding
}

func loadProgress(file string) (*progress, error) {
	p := &progress{file: file, Baselines: map[string]baseline{}, Findings: map[string]finding{}}
	encoded, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return p, os.MkdirAll(filepath.Dir(file), 0o750)
	}
	if err != nil {
		return nil, err
	}
	return p, json.Unmarshal(encoded, p)
}

// saveDuring saves the progress at intervals while work runs, and once more at its end, so that
// even a killed run loses little.
func (p *progress) saveDuring(work func() error) error {
	const interval = 5 * time.Second
	ended := make(chan error, 1)
	go func() { ended <- work() }()
	for {
		select {
		case err := <-ended:
			return errors.Join(err, p.save())
		case <-time.After(interval):
			_ = p.save() // The last save reports a lasting error.
		}
	}
}

func (p *progress) save() error {
	p.mu.Lock()
	defer p.mu.Unlock()

	encoded, err := json.Marshal(p)
	if err != nil {
		return err
	}

	if err := os.WriteFile(p.file+".new", encoded, 0o600); err != nil {
		return err
	}
	return os.Rename(p.file+".new", p.file)
}

func (p *progress) baselineOf(t test) (baseline, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	b, ok := p.Baselines[t.key]
	return b, ok
}

func (p *progress) findingOf(key string) finding {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.Findings[key]
}

func (p *progress) addBaseline(t test, b baseline) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.Baselines[t.key] = b
	for _, key := range b.Untried {
		f := p.Findings[key]
		f.Decides = true
		p.Findings[key] = f
	}
}

// addTrial records that the test has run with each of the tried conditions off, and which of them
// it needs.
func (p *progress) addTrial(t test, tried, needed []string) {
	p.mu.Lock()
	defer p.mu.Unlock()

	b := p.Baselines[t.key]
	b.Untried = slices.DeleteFunc(slices.Clone(b.Untried), func(key string) bool { return slices.Contains(tried, key) })
	p.Baselines[t.key] = b

	for _, key := range needed {
		f := p.Findings[key]
		if t.isWorld {
			f.Changes = t.name
		} else {
			f.NoticedBy = t.name
		}
		p.Findings[key] = f
	}
}
