package main

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// reportDelay is how long it takes until the gateway's last findings have reached the API and have
// been polled.
const reportDelay = 2500 * time.Millisecond

// diagnosis holds the problems that the gateway has reported at any time during a crawl.
type diagnosis struct {
	// findings has each conclusion about the site once, and "paced" if the site was paced.
	findings []string
	// unhealthy is counted only in a row with a limit for the account, because listing the proxies
	// takes CPU time.
	unhealthy int
}

// watch polls the API until done is closed, because a finding can be gone before the summary.
func (w *world) watch(ctx context.Context, api *client.Client, done <-chan struct{}) (d diagnosis, err error) {
	// Such a row has no bound on findings, and its load can make a poll time out.
	if w.alone {
		return d, nil
	}
	// These sites do reject requests, so their findings are true.
	if w.web != nil || len(w.runs) > 0 {
		return d, nil
	}

	for {
		select {
		case <-done:
			return d, nil
		case <-time.After(time.Second):
		}

		findings, err := currentFindings(ctx, api)
		if err != nil {
			return d, err
		}
		for _, finding := range findings {
			if !slices.Contains(d.findings, finding) {
				harness.Note("%s has the finding %q", w.name, finding)
				d.findings = append(d.findings, finding)
			}
		}

		if w.accountLimit > 0 {
			unhealthy, err := countUnhealthy(ctx, api)
			if err != nil {
				return d, err
			}
			d.unhealthy = max(d.unhealthy, unhealthy)
		}
	}
}

func currentFindings(ctx context.Context, api *client.Client) (findings []string, err error) {
	status, statusErr := api.SiteStatus(ctx)
	for _, f := range status.Findings {
		// The other conclusions do not say that the site limits, bans or has been down.
		if slices.Contains([]string{"limits", "bans", "firewalls", "rejects_client", "down", "recovered"}, f.Conclusion) {
			findings = append(findings, f.Conclusion)
		}
	}

	paced, err := api.PacedTargets(ctx)
	if len(paced) > 0 {
		findings = append(findings, "paced")
	}
	return findings, errors.Join(statusErr, err)
}

func countUnhealthy(ctx context.Context, api *client.Client) (unhealthy int, err error) {
	for proxy, err := range api.Proxies(ctx, client.ListOptions{}) {
		if err != nil {
			return 0, err
		}
		if proxy.Phase == "Unhealthy" {
			unhealthy++
		}
	}
	return unhealthy, nil
}
