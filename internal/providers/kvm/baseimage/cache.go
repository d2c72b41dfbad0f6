package baseimage

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

const (
	defaultPrefix    = "epx-base-"
	defaultMaxLength = 64 << 30
	// largestLength caps Options.MaxLength so that arithmetic on lengths cannot overflow.
	largestLength = 1 << 50
)

// The causes with which Close and Drop cancel a download. They do not count as download failures.
var (
	errClosed  = errors.New("closed")
	errDropped = errors.New("dropped")
)

// Options configures a Cache. Only Open is required.
type Options struct {
	// Host is the name of the hypervisor in logs and trace spans.
	Host string
	// Prefix is the name prefix of all volumes, "epx-base-" by default. Caches with the same prefix
	// share their images.
	Prefix string
	// Clock defaults to the real clock.
	Clock clock.WithTicker
	// HTTPClient downloads the images. The cache uses a copy and ignores the client's redirect
	// policy and Timeout. The default client takes its proxy settings from the environment and uses
	// only HTTP/1.1, because with HTTP/2 each download may buffer up to 4 MiB.
	HTTPClient *http.Client
	// Open connects to the storage pool for one download, which closes the connection when it ends.
	// Open blocks until it is connected or ctx ends. Its errors are classified in the same way as
	// the errors of a Store.
	Open func(ctx context.Context) (Store, io.Closer, error)
	// MaxLength is the size of the largest file that may be downloaded, in bytes. The default is 64 GiB.
	MaxLength int64
	// Slots is an optional semaphore that limits concurrent downloads to its capacity. Several
	// caches may share it.
	Slots chan struct{}
}

// Cache downloads images into one host's storage pool. It is safe for concurrent use and must be closed.
type Cache struct {
	opts   Options
	names  names
	client *http.Client

	mu       sync.Mutex
	closed   bool
	entries  map[target]*entry
	failures map[attempt]*failure
	wg       sync.WaitGroup
}

// entry is this process's state for one image.
type entry struct {
	running *run
	// debris lists the volumes that this process created and then failed to delete.
	debris []string
	// verified is a downloaded and verified copy whose ready marker this process failed to create.
	verified *verified
}

type run struct {
	url    string
	cancel context.CancelCauseFunc
	source atomic.Pointer[source]
	// looked is when the download started or when Running last told a caller to check the pool again.
	looked time.Time
}

type verified struct {
	name string
	size int64 // the image's virtual size in bytes
}

// attempt is the key under which download failures are recorded. It includes the URL, because
// another URL for the same image may work.
type attempt struct {
	target
	url string
}

type failure struct {
	what  *Failure // without the image's name, because callers may use different names for one image
	count int      // consecutive failures
	until time.Time
}

// New returns a Cache. It does not connect or download until Prepare is called.
func New(opts Options) *Cache {
	if opts.Clock == nil {
		opts.Clock = clock.RealClock{}
	}
	if opts.Prefix == "" {
		opts.Prefix = defaultPrefix
	}
	if opts.MaxLength <= 0 {
		opts.MaxLength = defaultMaxLength
	}

	opts.MaxLength = min(opts.MaxLength, largestLength)
	return &Cache{
		opts: opts, names: newNames(opts.Prefix), client: newClient(opts.HTTPClient),
		entries: map[target]*entry{}, failures: map[attempt]*failure{},
	}
}

// Find looks for the image in the pool without changing anything. It blocks while the store lists its
// volumes. It returns the store's errors, or a *Failure if the checksum or format in img is invalid.
func (c *Cache) Find(ctx context.Context, store Store, img Image) (Base, bool, error) {
	t, f := img.target()
	if f != nil {
		return Base{}, false, f
	}

	volumes, err := store.Volumes(ctx, c.names.marks(t))
	if err != nil {
		return Base{}, false, err
	}
	base, ok := c.names.published(volumes, t)
	return base, ok, nil
}

// lookAgain is how often a caller is told to check the pool while a download is running, because
// another process may have published the image in the meantime.
const lookAgain = 10 * time.Second

// Running returns the progress of this process's download of the image, so that the many callers
// who wait for it need not query the pool. It returns nil if no download is running. Every 10 s it
// also returns nil to one caller, who then checks the pool again. Running does not block.
func (c *Cache) Running(img Image) *Progress {
	t, f := img.target()
	if f != nil {
		return nil
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	if e := c.entries[t]; e != nil && e.running != nil {
		now := c.opts.Clock.Now()
		if now.Sub(e.running.looked) >= lookAgain {
			e.running.looked = now
			return nil
		}
		return &Progress{Image: img.Name, Percent: e.running.source.Load().percent()}
	}
	return nil
}

// Prepare starts a background download of an image that Find did not find, unless a download is
// running or has failed recently. It never blocks and always returns an error: a *Progress while
// the download runs, or a *Failure until the next retry is due. A download that finds the image
// already in the pool ends immediately.
//
// The download takes its logger from ctx and links its trace to the span in ctx, but is not
// cancelled when ctx ends.
func (c *Cache) Prepare(ctx context.Context, img Image) error {
	t, f := img.target()
	if f != nil {
		return f
	}

	u, f := img.location()
	if f != nil {
		return f
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	if c.closed {
		return fail(provider.ErrTransient, "the provider is closed").of(img)
	}

	e := c.entry(t)
	if e.running != nil {
		return &Progress{Image: img.Name, Percent: e.running.source.Load().percent()}
	}

	if last := c.failures[attempt{t, img.URL}]; last != nil {
		if left := last.until.Sub(c.opts.Clock.Now()); left > 0 {
			now := last.what.of(img)
			now.RetryAfter = left
			return now
		}
	}

	ctx, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	e.running = &run{url: img.URL, cancel: cancel, looked: c.opts.Clock.Now()}
	d := &download{cache: c, image: img, url: u, target: t, run: e.running, debris: e.debris, verified: e.verified}
	c.wg.Go(func() {
		err := d.do(ctx)
		cause := context.Cause(ctx)
		cancel(nil)
		c.ended(d, err, cause)
	})
	return &Progress{Image: img.Name}
}

// entry returns the state for an image, creating it if necessary. The caller must hold c.mu.
func (c *Cache) entry(t target) *entry {
	e := c.entries[t]
	if e == nil {
		e = &entry{}
		c.entries[t] = e
	}
	return e
}

// ended records the result of a finished download: the volumes that it left behind and, after a
// failure, the time of the next retry.
func (c *Cache) ended(d *download, err *Failure, cause error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	e := c.entry(d.target)
	e.running, e.debris, e.verified = nil, d.debris, d.verified
	key := attempt{d.target, d.image.URL}
	switch {
	case err == nil:
		for k := range c.failures {
			if k.target == d.target {
				delete(c.failures, k)
			}
		}
	case cause != errClosed && cause != errDropped:
		last := c.failures[key]
		if last == nil {
			last = &failure{}
			c.failures[key] = last
		}
		last.count++
		last.what, last.until = err, c.opts.Clock.Now().Add(err.backoff(last.count))
	}

	if len(e.debris) == 0 && e.verified == nil {
		delete(c.entries, d.target)
	}
}

// Drop cancels a running download of the image from img.URL and forgets earlier failures of that
// URL. It leaves published images in the pool and does not wait for the download to end.
func (c *Cache) Drop(img Image) {
	t, f := img.target()
	if f != nil {
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.failures, attempt{t, img.URL})
	if e := c.entries[t]; e != nil && e.running != nil && e.running.url == img.URL {
		e.running.cancel(errDropped)
	}
}

// Close cancels all downloads and waits, for up to about 15 seconds, until they have deleted their
// unfinished volumes. It may be called more than once. Find still works afterwards.
func (c *Cache) Close() {
	c.mu.Lock()
	c.closed = true
	for _, e := range c.entries {
		if e.running != nil {
			e.running.cancel(errClosed)
		}
	}
	c.mu.Unlock()
	c.wg.Wait()
}
