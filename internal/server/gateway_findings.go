package server

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/hostlist"
	"github.com/egress-proxies/egress-proxies-operator/internal/lease"
)

// maxReportedSpan bounds the durations of findings and waits, so that they cannot overflow.
const maxReportedSpan = gatewayapi.Millis(365 * 24 * time.Hour / time.Millisecond)

type siteFindingView struct {
	Namespace   string  `json:"namespace"`
	Target      string  `json:"target"`
	Conclusion  string  `json:"conclusion"`
	Sign        string  `json:"sign,omitzero"`
	Seconds     float64 `json:"seconds"`
	PausedExits int     `json:"pausedExits,omitzero"`

	EndsInSeconds float64 `json:"endsInSeconds,omitzero"`
	Login         bool    `json:"login,omitzero"`
	Site          string  `json:"site,omitzero"`
}

type waitingView struct {
	Target      string  `json:"target"`
	Cause       string  `json:"cause"`
	Requests    int     `json:"requests"`
	WaitSeconds float64 `json:"waitSeconds"`
}

// findingTable has the findings and the waiting requests of each gateway that reports any. The zero value is empty.
type findingTable struct {
	mu        sync.Mutex
	byGateway map[string]reportedFindings
}

// reportedFindings are the checked parts of one report. They never change.
type reportedFindings struct {
	at       time.Time
	findings []gatewayapi.Finding
	waiting  []gatewayapi.Waiting
	proxies  []proxyFinding
}

// record replaces what the gateway has reported before, and forgets silent gateways.
func (t *findingTable) record(gateway string, r *gatewayapi.Report, now time.Time) {
	if !replacesState(r) {
		return
	}
	// Findings about proxies stay true when their gateway leaves, and the summary of epx run reads them after that.
	reported := reportedFindings{at: now, proxies: proxyFindingsOf(r)}
	if !r.Leaving {
		reported.findings = findingsOf(r)
		reported.waiting = waitingOf(r)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.byGateway, func(id string, old reportedFindings) bool { return id == gateway || old.stale(now) })
	if len(reported.findings)+len(reported.waiting)+len(reported.proxies) == 0 {
		return
	}
	if t.byGateway == nil {
		t.byGateway = map[string]reportedFindings{}
	}
	t.byGateway[gateway] = reported
}

func (r reportedFindings) stale(now time.Time) bool { return now.Sub(r.at) > lease.GatewaySilence }

// current returns the last reports of the gateways that are not silent, in a fixed order.
func (t *findingTable) current(now time.Time) (reports []reportedFindings) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(t.byGateway)) {
		if r := t.byGateway[id]; !r.stale(now) {
			reports = append(reports, r)
		}
	}
	return reports
}

// findings returns those that principal has met, or all if it is empty, sorted by target. visible returns the namespaces to include, and
// is called only if there is a finding.
func (t *findingTable) findings(principal string, visible func() map[string]bool, now time.Time) []siteFindingView {
	namespaces := sync.OnceValue(visible)
	merged := map[siteFindingView]siteFindingView{}
	for _, r := range t.current(now) {
		for _, f := range r.findings {
			if principal != "" && f.Principal != principal || !namespaces()[f.Namespace] {
				continue
			}
			key := siteFindingView{Namespace: f.Namespace, Target: f.Host, Conclusion: string(f.Conclusion), Login: f.Login}
			view := key
			view.Sign = f.Sign
			view.Seconds = f.For.Duration().Seconds()
			view.PausedExits = f.Exits
			view.EndsInSeconds = max(f.EndsIn.Duration()-now.Sub(r.at), 0).Round(time.Millisecond).Seconds()
			if other, known := merged[key]; known {
				view = mergeFindings(other, view)
			}
			merged[key] = view
		}
	}
	return slices.SortedFunc(maps.Values(merged), func(a, b siteFindingView) int {
		return cmp.Or(cmp.Compare(a.Target, b.Target), cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Conclusion, b.Conclusion),
			cmp.Compare(a.Sign, b.Sign))
	})
}

// mergeFindings combines two gateways' equal conclusions. The sign is that of the later stated end, or else that of the older finding.
func mergeFindings(a, b siteFindingView) siteFindingView {
	if cmp.Or(cmp.Compare(b.EndsInSeconds, a.EndsInSeconds), cmp.Compare(b.Seconds, a.Seconds)) > 0 {
		a.Sign = b.Sign
	}
	a.Seconds = max(a.Seconds, b.Seconds)
	a.PausedExits = max(a.PausedExits, b.PausedExits)
	a.EndsInSeconds = max(a.EndsInSeconds, b.EndsInSeconds)
	return a
}

// waiting adds up the waiting requests of principal, or of all if it is empty, by target and cause. The longest wait comes first.
func (t *findingTable) waiting(principal string, now time.Time) []waitingView {
	merged := map[waitingView]waitingView{}
	for _, r := range t.current(now) {
		for _, w := range r.waiting {
			if principal != "" && w.Principal != principal {
				continue
			}
			key := waitingView{Target: w.Host, Cause: string(w.Cause)}
			sum := cmp.Or(merged[key], key)
			sum.Requests += w.Count
			sum.WaitSeconds = max(sum.WaitSeconds, w.Longest.Duration().Seconds())
			merged[key] = sum
		}
	}
	return slices.SortedFunc(maps.Values(merged), func(a, b waitingView) int {
		return cmp.Or(cmp.Compare(b.WaitSeconds, a.WaitSeconds), cmp.Compare(a.Target, b.Target), cmp.Compare(a.Cause, b.Cause))
	})
}

// findingsOf returns the findings of a report, without malformed ones. It keeps an unknown conclusion, which a newer gateway may have.
func findingsOf(r *gatewayapi.Report) (findings []gatewayapi.Finding) {
	for _, f := range firstOf(r.Findings, gatewayapi.MaxFindings) {
		if !hostlist.IsCanonical(f.Host) || !isWord(string(f.Conclusion)) || max(len(f.Namespace), len(f.Principal)) > maxNameBytes {
			continue
		}
		f.Sign = clipped(f.Sign, maxWordBytes)
		f.For = min(max(f.For, 0), maxReportedSpan)
		f.EndsIn = min(max(f.EndsIn, 0), maxReportedSpan)
		f.Exits = min(max(f.Exits, 0), maxReportedCount)
		findings = append(findings, f)
	}
	return findings
}

// waitingOf returns the waiting requests of a report, without malformed entries.
func waitingOf(r *gatewayapi.Report) (waiting []gatewayapi.Waiting) {
	for _, w := range firstOf(r.Waiting, gatewayapi.MaxWaiting) {
		if w.Count <= 0 || !hostlist.IsCanonical(w.Host) || !isWord(string(w.Cause)) || len(w.Principal) > maxNameBytes {
			continue
		}
		w.Count = min(w.Count, maxReportedCount)
		w.Longest = min(max(w.Longest, 0), maxReportedSpan)
		waiting = append(waiting, w)
	}
	return waiting
}

func isWord(text string) bool { return text != "" && len(text) <= maxWordBytes }
