package client

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"sync"
	"time"
)

const (
	// closeTime is the timeout of Close when its context has no deadline.
	closeTime = 10 * time.Second
	// closeWorkers is how many leases Close releases at one time.
	closeWorkers = 16
)

// Client calls the operator's API as one principal, the identity that its token authenticates.
// Create it with New and shut it down with Close. All methods are safe for concurrent use.
type Client struct {
	o    Options
	base *url.URL
	http *http.Client
	// own is true if the client created the HTTP client itself, so that Close may close its connections.
	own bool

	// open is canceled when Close begins. alive is canceled when Close returns or times out, which
	// aborts the remaining background work.
	open, alive   context.Context //nolint:containedctx // they last as long as the client, not one call
	shut, kill    context.CancelFunc
	closed        chan struct{}
	wg            sync.WaitGroup // counts Acquire calls, their requests, renewal goroutines and background cleanups
	mu            sync.Mutex
	closing       bool
	leases        map[*Lease]struct{}
	epoch, before string
	// sent counts the requests sent so far, and epochSince is its value at the last epoch change.
	// Together they distinguish a new epoch from a delayed response that still carries the previous
	// epoch.
	sent, epochSince uint64
}

// New returns a client. It opens no connection yet and does not block. It returns an error that
// names the option if an option is missing, conflicts with another option or is out of range.
func New(o Options) (*Client, error) {
	base, err := o.complete()
	if err != nil {
		return nil, err
	}

	c := &Client{o: o, base: base, closed: make(chan struct{}), leases: map[*Lease]struct{}{}}
	c.http, c.own = httpClient(o.HTTPClient)
	c.open, c.shut = context.WithCancel(context.Background())
	c.alive, c.kill = context.WithCancel(context.Background())
	return c, nil
}

// Close makes running Acquire calls return ErrClosed, stops all renewals, releases every lease and
// closes idle connections. It blocks until that is done or ctx ends, or for at most 10 s if ctx has
// no deadline. No goroutine of the client is left afterwards. A lease that could not be released
// expires after its TTL, and the error says why the release failed. A second call waits for the
// first call and returns nil.
func (c *Client) Close(ctx context.Context) error {
	if !c.beginClose() {
		select {
		case <-c.closed:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	defer close(c.closed)

	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, closeTime)
		defer cancel()
	}
	defer context.AfterFunc(ctx, c.kill)()
	defer c.kill()

	c.shut()
	err := c.releaseAll(ctx)
	c.wg.Wait()

	// An Acquire call that was still running may have been granted a lease. That lease was not
	// registered and has already been released.
	if c.own {
		c.http.CloseIdleConnections()
	}
	return err
}

func (c *Client) beginClose() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	first := !c.closing
	c.closing = true
	return first
}

func (c *Client) releaseAll(ctx context.Context) error {
	c.mu.Lock()
	queue := make(chan *Lease, len(c.leases))
	for l := range c.leases {
		queue <- l
	}
	c.mu.Unlock()
	close(queue)

	var wg sync.WaitGroup
	errs := make([]error, closeWorkers)
	for i := range errs {
		wg.Go(func() {
			for l := range queue {
				if err := l.Release(ctx); err != nil && errs[i] == nil {
					errs[i] = err
				}
			}
		})
	}

	wg.Wait()
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

// enter registers a goroutine or call that Close must wait for, and leave unregisters it. enter
// returns false once Close has begun.
func (c *Client) enter() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closing {
		return false
	}
	c.wg.Add(1)
	return true
}

func (c *Client) leave() { c.wg.Done() }

// during returns a child of ctx that is also canceled, with the cause ErrClosed, when life ends.
// life is c.open or c.alive.
func during(ctx, life context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(life, func() { cancel(ErrClosed) })
	return ctx, func() {
		stop()
		cancel(nil)
	}
}

// ended returns ErrClosed if Close canceled ctx, and ctx.Err() otherwise. It is meant for contexts
// returned by during.
func ended(ctx context.Context) error {
	if cause := context.Cause(ctx); errors.Is(cause, ErrClosed) {
		return ErrClosed
	}
	return ctx.Err()
}
