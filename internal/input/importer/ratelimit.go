package importer

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/backoff"
)

const (
	// maxPageRetries lets pauses that double from one second outlast a limit per minute.
	maxPageRetries = 6
	// longestPagePause is the longest Retry-After for which a download waits.
	longestPagePause = 5 * time.Minute
)

// pauseAfter returns how long to wait before the page with that number is requested again, or false
// if err is final.
func pauseAfter(err error, number, retries int) (time.Duration, bool) {
	status, ok := errors.AsType[*statusError](err)
	switch {
	case !ok || status.code != http.StatusTooManyRequests:
		return 0, false
	case number == 1: // No page is lost by failing now, and epx serve can start from its last good list.
		return 0, false
	case retries == maxPageRetries || status.retryAfter > longestPagePause:
		return 0, false
	}
	return max(status.retryAfter, backoff.Doubling{First: time.Second, Limit: longestPagePause}.After(retries)), true
}

// getPatiently waits out a rate limit between two pages. A download that began again would meet the
// limit at the same page.
func (d *downloader) getPatiently(ctx context.Context, address *url.URL, number int) (page, error) {
	for retries := 0; ; retries++ {
		p, err := d.get(ctx, address)
		pause, again := pauseAfter(err, number, retries)
		if !again {
			return p, err
		}

		fmt.Fprintf(d.stderr, "%s limits the download of the list (429). Waiting %s for page %d.\n",
			d.origin.Host, pause.Round(time.Second), number)
		select {
		case <-ctx.Done():
			return page{}, ctx.Err()
		case <-time.After(pause):
		}
	}
}
