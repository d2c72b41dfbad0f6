package run

import (
	"fmt"
	"io"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
)

// adviseOnPosts says how to keep POSTs from being lost to a rejection, which the gateway cannot retry
// by default.
func (o *Options) adviseOnPosts(notes io.Writer, count int64, in diagnosis.Installation) {
	if count == 0 {
		return
	}

	advice := "if such requests only read, allow retries with epx create site HOST --repeat-posts PATH"
	if in.Kind == diagnosis.Run {
		advice += " --dry-run > site.yaml, and add -f site.yaml to epx run"
	}
	if o.route.Session == "" {
		advice += "; or else keep them on an exit that works with --session NAME"
	}
	fmt.Fprintf(notes, "epx: %s lost to a rejection, and a POST is sent only once by default; %s\n",
		output.Counted(int(count), "POST was", "POSTs were"), advice)
}
