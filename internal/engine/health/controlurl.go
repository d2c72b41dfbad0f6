package health

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"
)

const (
	// controlInterval is how often the control URL is fetched.
	controlInterval = 30 * time.Second
	// controlIntervalSuspected replaces controlInterval while a shared cause of failed probes is
	// suspected.
	controlIntervalSuspected = 5 * time.Second
	controlTimeout           = 10 * time.Second
	maxJudgeURL              = 2048
)

// controlCheck records whether the control URL (--judge-url) can be fetched without a proxy.
// Engine.mu guards its fields.
type controlCheck struct {
	url   string
	fetch func(ctx context.Context, url string) error
	// worked says that a fetch of the control URL has succeeded since the engine started, or that a
	// Proxy's status shows an earlier success.
	worked bool
	// lastWorked is when the last successful fetch of the control URL began, or never.
	lastWorked time.Duration
	// lastFailed is when the last failed fetch of the control URL began, or never.
	lastFailed time.Duration
	// inRow counts the consecutive failed fetches of the control URL.
	inRow int
	// asked is signalled to end the pause between two fetches early.
	asked chan struct{}
}

func newControlCheck(url string, fetch func(context.Context, string) error) *controlCheck {
	return &controlCheck{url: url, fetch: fetch, lastWorked: never, lastFailed: never, asked: make(chan struct{}, 1)}
}

// ask requests an early fetch of the control URL. It does not block.
func (c *controlCheck) ask() {
	select {
	case c.asked <- struct{}{}:
	default:
	}
}

// worksSince reports whether the latest fetch of the control URL succeeded and began at or after since.
func (c *controlCheck) worksSince(since time.Duration) bool {
	return c.lastWorked >= since && c.lastWorked > c.lastFailed
}

// failedSince reports whether the latest fetch of the control URL failed and began at or after since.
func (c *controlCheck) failedSince(since time.Duration) bool {
	return c.lastFailed >= since && c.lastFailed > c.lastWorked
}

// pollControlURL fetches the control URL periodically until ctx ends.
func (e *Engine) pollControlURL(ctx context.Context) {
	check := e.control
	timer := e.opts.Clock.NewTimer(controlInterval)
	defer timer.Stop()

	for {
		e.mu.Lock()
		began := e.now()
		e.mu.Unlock()
		err := check.fetch(ctx, check.url)
		if ctx.Err() != nil {
			return
		}

		e.mu.Lock()
		if err == nil {
			check.worked, check.lastWorked, check.inRow = true, began, 0
			for _, c := range e.causes {
				c.markDead(began)
			}
		} else {
			check.lastFailed = began
			check.inRow++
		}

		told := e.weighAll(e.now())
		pause := controlInterval
		for _, c := range e.causes {
			if c.since != never {
				pause = controlIntervalSuspected
			}
		}
		e.mu.Unlock()
		if err != nil {
			e.opts.Logger.V(1).Info("The control URL (--judge-url) cannot be fetched", "error", err.Error())
		}

		e.tell(told)
		timer.Reset(pause)
		select {
		case <-ctx.Done():
			return
		case <-timer.C():
		case <-check.asked:
			timer.Stop()
		}
	}
}

// CheckJudgeURL validates a control URL. The error does not contain the URL, which may hold a token.
func CheckJudgeURL(raw string) error {
	u, err := url.Parse(raw)
	switch {
	case len(raw) > maxJudgeURL:
		return fmt.Errorf("longer than %d bytes", maxJudgeURL)
	case err != nil || (u.Scheme != "http" && u.Scheme != "https") || u.Hostname() == "":
		return errInvalidURL
	case u.User != nil:
		return errors.New("must not contain credentials")
	}
	return nil
}

// fetchDirectly fetches url without a proxy, and succeeds if it gets a 2xx status within ten seconds.
func fetchDirectly(ctx context.Context, url string) error {
	ctx, cancel := context.WithTimeout(ctx, controlTimeout)
	defer cancel()

	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return errInvalidURL
	}

	req.Header.Set("User-Agent", UserAgent)
	client := &http.Client{
		// The Transport has no Proxy function, so it ignores HTTP_PROXY.
		Transport:     &http.Transport{DisableKeepAlives: true, MaxResponseHeaderBytes: maxHeaderBytes},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	resp, err := client.Do(req)
	if err != nil {
		// The error is not wrapped, because it repeats the URL, whose query may hold a token.
		if isTimeout(err) {
			return errors.New("timed out")
		}
		return errors.New("no response: " + networkMessage(err))
	}
	defer func() { _ = resp.Body.Close() }()

	if _, err := io.Copy(io.Discard, io.LimitReader(resp.Body, maxBodyBytes)); err != nil {
		return errors.New("the response was cut short")
	}
	if !success(resp.StatusCode) {
		return fmt.Errorf("returned %s", statusText(resp.StatusCode))
	}
	return nil
}
