package providertest

import (
	"context"
	"fmt"
	"maps"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
)

// SubtestResult is the result of one subtest that a Recorder ran.
type SubtestResult struct {
	Failed  bool
	Skipped bool
	// Messages holds the messages of Errorf, Fatalf, Skipf and Logf, in order.
	Messages []string
}

// Recorder is a T that records failures and does not fail the real test. Tests use it to show that
// a rule catches a broken provider.
type Recorder struct {
	ctx  context.Context //nolint:containedctx // Context returns it, as in testing.T
	root *Recorder
	name string

	mu       sync.Mutex
	result   SubtestResult
	cleanups []func()
	parts    map[string]SubtestResult // results of all subtests; set only on the root
}

// NewRecorder returns a recorder whose Context descends from ctx.
func NewRecorder(ctx context.Context) *Recorder {
	r := &Recorder{ctx: ctx, parts: map[string]SubtestResult{}}
	r.root = r
	return r
}

// Result returns the result of the named subtest. ok is false if it did not run. Nested subtests
// are named a/b.
func (r *Recorder) Result(name string) (o SubtestResult, ok bool) {
	r.root.mu.Lock()
	defer r.root.mu.Unlock()
	o, ok = r.root.parts[name]
	return o, ok
}

// Results returns the results of all subtests, by name.
func (r *Recorder) Results() map[string]SubtestResult {
	r.root.mu.Lock()
	defer r.root.mu.Unlock()
	parts := make(map[string]SubtestResult, len(r.root.parts))
	maps.Copy(parts, r.root.parts)
	return parts
}

// Run runs f and records how it ended. A panic is a failure.
func (r *Recorder) Run(name string, f func(T)) bool {
	ctx, cancel := context.WithCancel(r.ctx)
	part := &Recorder{ctx: ctx, root: r.root, name: name}
	if r.name != "" {
		part.name = r.name + "/" + name
	}

	done := make(chan struct{})
	go func() {
		defer close(done)
		defer part.finish(cancel)
		f(part)
	}()

	<-done
	r.root.mu.Lock()
	r.root.parts[part.name] = part.result
	r.root.mu.Unlock()
	if part.result.Failed && r != r.root {
		r.note(&r.result.Failed, "%s failed", part.name)
	}
	return !part.result.Failed
}

// finish runs when the goroutine of a subtest ends, even by a panic or Goexit. It records a panic
// and runs the cleanups.
func (r *Recorder) finish(cancel func()) {
	if p := recover(); p != nil {
		r.note(&r.result.Failed, "panic: %v\n%s", p, debug.Stack())
	}
	cancel()
	for _, f := range slices.Backward(r.cleanups) {
		f()
	}
}

func (r *Recorder) note(flag *bool, format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if flag != nil {
		*flag = true
	}
	r.result.Messages = append(r.result.Messages, fmt.Sprintf(format, args...))
}

// Helper does nothing.
func (r *Recorder) Helper() {}

// Context returns the subtest's context, which is canceled before the cleanups run.
func (r *Recorder) Context() context.Context { return r.ctx }

// Cleanup implements T; the root's cleanups never run.
func (r *Recorder) Cleanup(f func()) { r.cleanups = append(r.cleanups, f) }

// Logf implements T.
func (r *Recorder) Logf(format string, args ...any) { r.note(nil, format, args...) }

// Errorf implements T.
func (r *Recorder) Errorf(format string, args ...any) { r.note(&r.result.Failed, format, args...) }

// Fatalf implements T.
func (r *Recorder) Fatalf(format string, args ...any) {
	r.Errorf(format, args...)
	runtime.Goexit()
}

// Skipf implements T.
func (r *Recorder) Skipf(format string, args ...any) {
	r.note(&r.result.Skipped, format, args...)
	runtime.Goexit()
}
