package main

import (
	"context"
	"errors"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
	"github.com/egress-proxies/egress-proxies-operator/test/audit"
)

// auditCrawls prints the breaches of each row. The rows share the gateways, whose metrics are at
// the addresses, so the counts are checked for all rows together and printed as blocks_breaches.
func auditCrawls(ctx context.Context, crawls []*crawl, addresses ...string) (missed error) {
	var logs []*audit.Log
	for _, c := range crawls {
		if !c.inspect {
			continue
		}
		c.log.Close()
		logs = append(logs, &c.log)
		// The pool's members and the mock vendor neither fail nor delay.
		terms := audit.Terms{Host: c.host.String(), PerExit: c.perExit, FlawlessProxies: true, Slack: harness.Slack}
		missed = errors.Join(missed, harness.ReportBreaches(c.row.name, c.log.CheckVisits(terms)))
	}

	counts, err := harness.SentRequests(ctx, addresses...)
	if err != nil {
		return errors.Join(missed, err)
	}
	return errors.Join(missed, harness.ReportBreaches("blocks", audit.CheckCounts(audit.Terms{Slack: harness.Slack}, counts, logs...)))
}
