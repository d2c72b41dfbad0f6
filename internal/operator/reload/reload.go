package reload

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/filewatch"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
)

const (
	// DefaultRetry is the default delay before a refused change of a provider is retried.
	DefaultRetry = 30 * time.Second
	// DefaultSettle is the default time for which the file must stay unchanged before it is
	// applied.
	DefaultSettle = time.Second
)

// These are the results of a reload that a Recorder receives.
const (
	// Success means that the whole file has been applied.
	Success = "success"
	// Refused means that the file has been applied, except for the changes of some providers.
	Refused = "refused"
	// Invalid means that the file's content cannot be used.
	Invalid = "invalid"
	// Unreadable means that the file is missing or cannot be read.
	Unreadable = "unreadable"
)

// Registry holds the running providers.
type Registry interface {
	// Reload makes entries the active configuration of the providers. See registry.Registry.
	Reload(ctx context.Context, entries []registry.Entry, inUse registry.InUse) registry.Result
}

// Recorder records the metrics of reloads. Its methods do not block.
type Recorder interface {
	// Reloaded counts one reload by its result. refused is the number of providers whose changes
	// are currently refused.
	Reloaded(result string, refused int, at time.Time)
}

// Changes lists the sorted names of the providers that a reload has added, changed and removed.
type Changes struct {
	Added   []string
	Changed []string
	Removed []string
}

// Empty reports whether nothing has changed.
func (c Changes) Empty() bool { return len(c.Added)+len(c.Changed)+len(c.Removed) == 0 }

// Options configure a Reloader. All fields except Skipped, Retry and Settle are required.
type Options struct {
	// Path is the path of the providers file.
	Path string
	// Known is the content of the providers file that is already active.
	Known []byte
	// Skipped describes the providers in Known that are not active.
	Skipped registry.Skipped
	// Types are the known types of providers.
	Types    []string
	Registry Registry
	InUse    registry.InUse
	Clock    clock.WithTicker
	Log      logr.Logger
	Metrics  Recorder
	// Retry is the delay before a refused change of a provider is retried. 0 means DefaultRetry.
	Retry time.Duration
	// Settle is how long the file must stay unchanged before it is applied. 0 means DefaultSettle.
	Settle time.Duration
	// OnReload is called with the changes after each reload, whether or not it succeeded. By then,
	// Problem reflects that reload. OnReload must not block.
	OnReload func(Changes)
}

// Reloader watches the providers file and applies its changes.
type Reloader struct {
	o Options

	mu sync.Mutex
	// problem says why the file as a whole cannot be used.
	problem string
	// refused says, by provider name, why that provider's change was refused.
	refused map[string]string
	// skipped has the types of the providers that have been waiting since the start, by name.
	skipped map[string]string
}

// New returns a reloader; it does nothing before Start.
func New(o Options) *Reloader {
	if o.Retry == 0 {
		o.Retry = DefaultRetry
	}
	if o.Settle == 0 {
		o.Settle = DefaultSettle
	}

	r := &Reloader{o: o, skipped: maps.Clone(o.Skipped.Types)}
	if o.Skipped.Err != nil {
		r.problem = problemOf(Invalid, o.Skipped.Err)
		o.Log.Error(errors.New(r.problem), "starting without the providers that are invalid; their instances are left alone", "file", o.Path)
		o.Metrics.Reloaded(Invalid, 0, o.Clock.Now())
	}
	return r
}

// NeedLeaderElection is false, so that standbys reload the file too.
func (r *Reloader) NeedLeaderElection() bool { return false }

// content is what the file held at one time, or why it could not be read.
type content struct {
	data []byte
	err  error
}

// Start watches the providers file and applies its changes. It blocks until ctx ends, and then
// returns nil.
func (r *Reloader) Start(ctx context.Context) error {
	ctx, cancel := context.WithCancel(logr.NewContext(ctx, r.o.Log))
	defer cancel()

	var both sync.WaitGroup
	defer both.Wait()

	// A reload can be slow, and only the newest content of the file matters, so newer content
	// replaces content that is still waiting in the channel.
	news := make(chan content, 1)
	both.Go(func() { r.follow(ctx, news) })
	w := filewatch.Watcher{
		Path: r.o.Path, Limit: registry.MaxFileSize, Clock: r.o.Clock, Known: r.o.Known, Settle: r.o.Settle,
		Changed: func(data []byte, err error) {
			select {
			case <-news:
			default:
			}
			news <- content{data, err} // This cannot block, because only one goroutine sends.
		},
	}

	err := w.Run(ctx)
	cancel()
	return err
}

// follow applies each new content of the file, and retries the changes that were refused.
func (r *Reloader) follow(ctx context.Context, news <-chan content) {
	// pending holds all provider configurations from the file while some of them wait for a retry.
	var pending []registry.Entry
	if r.o.Skipped.Err != nil {
		pending, _ = registry.ParseLeniently(r.o.Known, r.o.Types) // The start has parsed the same content.
	}

	for {
		var again <-chan time.Time
		if pending != nil {
			again = r.o.Clock.After(r.o.Retry)
		}

		select {
		case <-ctx.Done():
			return
		case c := <-news:
			pending = r.take(ctx, c)
		case <-again:
			pending = r.apply(ctx, pending, true)
		}
	}
}

// take parses and applies one content of the providers file. It returns the provider configurations
// to retry, if there are any.
func (r *Reloader) take(ctx context.Context, c content) []registry.Entry {
	if c.err != nil {
		r.failed(Unreadable, c.err)
		return nil
	}

	entries, err := registry.Parse(c.data, r.o.Types)
	if err != nil {
		r.failed(Invalid, err)
		return nil
	}
	return r.apply(ctx, entries, false)
}

// apply activates as many of the provider configurations in entries as possible. It returns all
// entries if some of them must be retried, and otherwise nil. again says that this call is a retry.
func (r *Reloader) apply(ctx context.Context, entries []registry.Entry, again bool) []registry.Entry {
	result := r.o.Registry.Reload(ctx, entries, r.o.InUse)
	switch {
	case ctx.Err() != nil && result.Err == nil && len(result.Refused) > 0:
		return nil // The changes were refused only because the operator is stopping.
	case result.Err != nil:
		// Retry, because something that a provider needs may appear soon, such as the Secret with a
		// kubeconfig, or a directory that is mounted late.
		if !again || r.Problem("") != problemOf(Invalid, result.Err) {
			r.failed(Invalid, result.Err)
		}
		return entries
	}

	r.applied(result, again)
	if len(result.Refused) > 0 {
		return entries
	}
	return nil
}

// failed records and logs that the providers file cannot be read or used.
func (r *Reloader) failed(result string, err error) {
	text := problemOf(result, err)
	r.set(text, nil)
	r.o.Log.Error(errors.New(text),
		"the providers' configuration cannot be used; the one before stays in force", "file", r.o.Path)
	r.o.Metrics.Reloaded(result, 0, r.o.Clock.Now())
	r.o.OnReload(Changes{})
}

// applied records and logs the result of applying the file. It reports nothing for a retry that had
// the same result as before.
func (r *Reloader) applied(result registry.Result, again bool) {
	refused := make(map[string]string, len(result.Refused))
	for _, one := range result.Refused {
		refused[one.Name] = refusalText(one)
	}

	news, differs := r.set("", refused)
	changes := Changes{Added: result.Added, Changed: result.Changed, Removed: result.Removed}
	if again && !differs && changes.Empty() {
		return
	}

	for _, one := range result.Refused {
		if slices.Contains(news, one.Name) {
			r.o.Log.Error(errors.New(refused[one.Name]), "a provider entry stays as it was; its change is tried again",
				"provider", one.Name, "reason", string(one.Why))
		}
	}

	outcome := Success
	if len(refused) > 0 {
		outcome = Refused
	}
	r.o.Log.Info("reloaded the providers file", "file", r.o.Path,
		"added", changes.Added, "changed", changes.Changed, "removed", changes.Removed, "refused", len(refused))
	r.o.Metrics.Reloaded(outcome, len(refused), r.o.Clock.Now())
	r.o.OnReload(changes)
}
