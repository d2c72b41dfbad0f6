package report

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// mostPaced bounds the paced sites that the status prints.
const mostPaced = 10

func pacedSites(
	ctx context.Context, in *factory.Installation, c *factory.API, recent []client.Usage,
) ([]client.PacedTarget, error) {
	all, err := c.PacedTargets(ctx)
	paced := []client.PacedTarget{}
	for _, p := range all {
		if in.Namespace() == "" || p.Namespace == in.Namespace() {
			paced = append(paced, p)
		}
	}

	requests := make(map[string]int64, len(recent))
	for _, u := range recent {
		requests[u.Key] = u.Connections
	}
	slices.SortStableFunc(paced, func(x, y client.PacedTarget) int {
		return cmp.Or(cmp.Compare(y.Waiting, x.Waiting), cmp.Compare(y.CrawlDelaySeconds, x.CrawlDelaySeconds),
			cmp.Compare(requests[y.Target], requests[x.Target]))
	})
	return paced, err
}

func printPacedSites(in *factory.Installation, w io.Writer, paced []client.PacedTarget) {
	if len(paced) == 0 {
		return
	}

	fmt.Fprintln(w)
	shown := paced[:min(len(paced), mostPaced)]
	row := func(p client.PacedTarget) []any {
		return []any{
			in.DisplayName(p.Namespace, cmp.Or(p.Platform, p.Target)) + p.Section, p.Total,
			p.PerExit, diagnosis.PerSecond(p.LearnedPerExit), QueueText(p.Waiting, p.WaitSeconds),
		}
	}
	header, row := output.WithColumns(shown, "PACED RATE PER-EXIT LEARNED WAITING", row, "CRAWL-DELAY", func(p client.PacedTarget) ([]any, bool) {
		return []any{diagnosis.CrawlDelay(p)}, p.CrawlDelaySeconds > 0
	})
	output.Table(w, header, shown, row)
	if more := len(paced) - mostPaced; more > 0 {
		fmt.Fprintln(w, output.Counted(more, "more paced site is", "more paced sites are"),
			"listed by epx status -o json.")
	}
}

// QueueText returns the length of a queue with its longest wait, as in 4 (12s).
func QueueText(waiting int64, seconds float64) string {
	if waiting == 0 {
		return "0"
	}
	return fmt.Sprintf("%d (%.0fs)", waiting, seconds)
}
