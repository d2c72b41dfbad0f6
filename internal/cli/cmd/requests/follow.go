package requests

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/requests/listing"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// requestsInterval is the pause between two polls of epx requests --follow. After each quietPolls
// without a request, it looks for a crawl that has stalled.
const (
	requestsInterval = 500 * time.Millisecond
	quietPolls       = 30
)

// followRequests prints page and the later requests until ctx ends.
func followRequests(
	ctx context.Context,
	c *client.Client,
	q client.RequestsQuery,
	page *client.RecentRequests,
	out *listing.Printer,
	sites siteNotes,
) error {
	q.Limit = gatewayapi.MaxRecent
	for quiet := 1; ; quiet++ {
		if len(page.Requests) > 0 {
			quiet = 0
		} else if quiet%quietPolls == 0 {
			sites.write(ctx, nil)
		}

		out.NoteGateways(page)
		if err := out.Stream(listing.Escape(page.Requests)); err != nil {
			return err
		}

		q.Continue = page.Continue
		var err error
		if page, err = nextRequests(ctx, c, q, out); page == nil {
			return err
		}

		if len(page.Requests) == q.Limit {
			fmt.Fprintln(sites.w,
				"Some requests were skipped, because there are too many; select fewer with --site, --result or --session.")
		}
	}
}

// nextRequests waits for as long as the operator is away. It returns neither a page nor an error if
// ctx ends.
func nextRequests(
	ctx context.Context, c *client.Client, q client.RequestsQuery, out *listing.Printer,
) (*client.RecentRequests, error) {
	for {
		select {
		case <-ctx.Done():
			return nil, nil
		case <-time.After(requestsInterval):
		}

		page, err := c.Requests(ctx, q)
		if err == nil || errors.Is(err, client.ErrUnauthorized) || errors.Is(err, client.ErrInvalidRequest) {
			return page, err
		}
		if ctx.Err() == nil {
			out.NoteOutage(err)
		}
	}
}
