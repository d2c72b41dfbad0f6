package run

import (
	"fmt"
	"io"
	"net/http"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/losses"
)

// adviseOnPosts says how to keep POSTs from being lost to a rejection, which the gateway cannot retry
// by default.
func (o *Options) adviseOnPosts(notes io.Writer, lost []losses.Loss) {
	count := 0
	for _, loss := range lost {
		wasRejected := loss.Cause == losses.Banned || loss.Cause == losses.RateLimited ||
			loss.Status == http.StatusServiceUnavailable && loss.Cause == losses.ServerError
		if wasRejected && loss.Method == http.MethodPost {
			count++
		}
	}
	if count == 0 {
		return
	}

	advice := "if such requests only read, allow retries with epx create site --repeat-posts"
	if o.route.Session == "" {
		advice += ", or else keep them on an exit that works with --session NAME"
	}
	fmt.Fprintf(notes, "epx: %s lost to a rejection, and a POST is sent only once by default; %s\n",
		output.Counted(count, "POST was", "POSTs were"), advice)
}
