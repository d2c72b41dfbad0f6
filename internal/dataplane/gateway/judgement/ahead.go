package judgement

import (
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/quality"
)

const (
	// maxAheadHosts bounds the hosts in the AheadFailures of one proxy.
	maxAheadHosts = 8
	// mostSkippedRounds bounds how long a proxy that has recovered stays unused.
	mostSkippedRounds = 31
)

// AheadFailures has the hosts for which connections that were opened ahead through a proxy have
// failed. After each failure in a row, an entry of a list is skipped for 1, 3, 7 or more rounds. A
// backoff in seconds would not do, because a round of a long list takes minutes.
type AheadFailures struct {
	// hosts has the oldest entry first.
	hosts []aheadFailure
}

type aheadFailure struct {
	host string
	// rounds is how many rounds the proxy is skipped after its last failure.
	rounds int
	// left is how many of those rounds have not passed yet.
	left int
}

func (f *AheadFailures) find(host string) int {
	return slices.IndexFunc(f.hosts, func(failure aheadFailure) bool { return failure.host == host })
}

// Failed notes that a connection to host has failed. It reports whether the previous one has worked.
func (f *AheadFailures) Failed(host string) (isFirst bool) {
	i := f.find(host)
	if i < 0 {
		if len(f.hosts) == maxAheadHosts {
			f.hosts = slices.Delete(f.hosts, 0, 1)
		}
		i = len(f.hosts)
		f.hosts = append(f.hosts, aheadFailure{host: strings.Clone(host)})
	}

	failure := &f.hosts[i]
	failure.rounds = min(2*failure.rounds+1, mostSkippedRounds)
	failure.left = failure.rounds
	return failure.rounds == 1
}

// Worked notes that a connection to host has carried a request.
func (f *AheadFailures) Worked(host string) {
	if i := f.find(host); i >= 0 {
		f.hosts = slices.Delete(f.hosts, i, i+1)
	}
}

// SkipsRound is called when the proxy is picked to connect to host. It reports whether the proxy
// must be skipped, and counts that as one round.
func (f *AheadFailures) SkipsRound(host string) bool {
	i := f.find(host)
	if i < 0 || f.hosts[i].left == 0 {
		return false
	}
	f.hosts[i].left--
	return true
}

// OpenedAhead counts a connection that was opened ahead like any other. failed has the proxies that
// have failed by chance before it, which is now known not to have been the site's fault. Without these
// counts, the few connections that requests still open would decide how flaky a group seems.
func (p *Performance) OpenedAhead(sub *Subject, took time.Duration, failed []*Subject, now time.Time) {
	for _, earlier := range failed {
		p.Group(earlier, now).AddFailure(quality.Connecting)
	}

	group := p.Group(sub, now)
	group.Connected(took)
	p.Site(sub, now).Passed(group, sub.Spec.ID, quality.Connecting)
}
