package logtest

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/go-logr/logr"
	"github.com/go-logr/logr/funcr"
)

// Recorder collects the log lines of provider calls. It fails the test if a line repeats a key or
// shows a secret.
type Recorder struct {
	// Verbosity is the highest level that Into records.
	Verbosity int
	// Lines may be read once the calls have returned.
	Lines []map[string]any

	t      testing.TB
	secret *regexp.Regexp
	mu     sync.Mutex
}

// NewRecorder returns a Recorder of all levels. No line may match secret.
func NewRecorder(t testing.TB, secret *regexp.Regexp) *Recorder {
	return &Recorder{Verbosity: 10, t: t, secret: secret}
}

// Into returns ctx with a logger that has the reconciler's keys and writes to r.
func (r *Recorder) Into(ctx context.Context) context.Context {
	log := funcr.NewJSON(r.Add, funcr.Options{Verbosity: r.Verbosity})
	return logr.NewContext(ctx,
		log.WithValues("controller", "proxy", "namespace", "ns", "name", "exit", "reconcileID", "r"))
}

// Add checks and records one line of JSON. It is safe for concurrent use.
func (r *Recorder) Add(line string) {
	got := map[string]any{}
	d := json.NewDecoder(strings.NewReader(line))
	if _, err := d.Token(); err != nil {
		r.t.Error(err)
	}

	for d.More() {
		var value any
		key, err := d.Token()
		if err == nil {
			err = d.Decode(&value)
		}

		if err != nil {
			r.t.Errorf("%v in %s", err, line)
			return
		}
		if _, twice := got[fmt.Sprint(key)]; twice {
			r.t.Errorf("key %s is repeated in %s", key, line)
		}
		got[fmt.Sprint(key)] = value
	}

	if r.secret.MatchString(line) {
		r.t.Errorf("the line shows a secret: %s", line)
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.Lines = append(r.Lines, got)
}

// At returns the lines of one level, each as the values of keys that are neither empty nor false,
// joined by spaces.
func (r *Recorder) At(level int, keys ...string) (out []string) {
	for _, line := range r.Lines {
		if line["level"] != float64(level) {
			continue
		}

		var values []string
		for _, key := range keys {
			if v := fmt.Sprint(line[key]); line[key] != nil && v != "" && line[key] != false {
				values = append(values, v)
			}
		}
		out = append(out, strings.Join(values, " "))
	}
	return out
}
