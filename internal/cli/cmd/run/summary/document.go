package summary

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/supervisor"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/losses"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// Version changes only if a script that was written for an earlier version would misread a
// Document. New fields do not change it.
const Version = 1

// Outcome says how a run has ended.
type Outcome string

// The outcomes. Of several that apply, the first counts.
const (
	NotStarted  Outcome = "not_started"
	GaveUp      Outcome = "gave_up"
	BudgetSpent Outcome = "budget_spent"
	Interrupted Outcome = "interrupted"
	Failed      Outcome = "failed"
	TooManyLost Outcome = "too_many_lost"
	TooFewPages Outcome = "too_few_pages"
	Succeeded   Outcome = "succeeded"
)

// The outcomes of a job's run that has written no summary of its own. Running is never stored.
const (
	Killed  Outcome = "killed"
	Running Outcome = "running"
)

// KilledCode is the exit code of a Killed run, as a shell reports it after SIGKILL.
const KilledCode = 128 + 9

// Document is the summary for scripts. The reference of the summary describes its fields.
type Document struct {
	Version  int     `json:"version"`
	Outcome  Outcome `json:"outcome"`
	ExitCode int     `json:"exitCode"`
	// CommandExitCode is nil if the command has not started.
	CommandExitCode *int      `json:"commandExitCode,omitempty"`
	StartedAt       time.Time `json:"startedAt"`
	EndedAt         time.Time `json:"endedAt,omitzero"`
	Inspected       bool      `json:"inspected"`
	// Job is zero without --job.
	Job Job `json:"job,omitzero"`
	// Incomplete says that a shared gateway has not reported all requests of the run, or that a crawler
	// which had outlived the command was stopped.
	Incomplete bool   `json:"incomplete"`
	Counts     Counts `json:"counts"`
	// Cost is an exact decimal number.
	Cost          string                `json:"cost"`
	Cache         gatewayapi.CacheUse   `json:"cache,omitzero"`
	Findings      []client.SiteFinding  `json:"findings"`
	ProxyFindings []client.ProxyFinding `json:"proxyFindings"`
	// Learned has the rates that sites have confirmed during the run, and the proxies that they have
	// refused.
	Learned []client.RememberedSite `json:"learned,omitempty"`
	// DirectConnections and UncaughtProcesses are as in supervisor.Result.
	DirectConnections []supervisor.DirectConnection `json:"directConnections,omitempty"`
	UncaughtProcesses []supervisor.Process          `json:"uncaughtProcesses,omitempty"`
	// Messages are the lines of the summary for people.
	Messages []string      `json:"messages"`
	Lost     losses.Report `json:"lost"`
}

// Counts are the figures of the summary's first line. They count each of the client's own retries
// as a request.
type Counts struct {
	Requests     int64 `json:"requests"`
	Pages        int64 `json:"pages"`
	ClientErrors int64 `json:"clientErrors"`
	Redirects    int64 `json:"redirects"`
	Other        int64 `json:"other"`
	Blocked      int64 `json:"blocked"`
	Failed       int64 `json:"failed"`
	Refused      int64 `json:"refused"`
	Tries        int64 `json:"tries"`
	BlockedTries int64 `json:"blockedTries"`
	Rejections   int64 `json:"rejections"`
	VendorErrors int64 `json:"vendorErrors"`
	BytesUp      int64 `json:"bytesUp"`
	BytesDown    int64 `json:"bytesDown"`
}

// NewDocument returns the summary of a run that has not started its command. Its lists are not nil,
// so that they are [] in JSON.
func NewDocument(began time.Time, inspected bool) *Document {
	return &Document{
		Version: Version, Outcome: NotStarted, StartedAt: began.UTC(), Inspected: inspected, Cost: "0",
		Findings: []client.SiteFinding{}, ProxyFindings: []client.ProxyFinding{},
		Messages: []string{}, Lost: losses.NewLedger().Report(),
	}
}

// SetTotals sets the counts, the cost and the savings.
func (d *Document) SetTotals(t *Totals) {
	d.Cost = t.cost.String()
	d.Cache = t.cache
	d.Counts = Counts{
		Requests: t.Connections, Pages: t.Pages, Other: t.other(),
		Blocked: t.Results.Blocked(), Failed: t.Failures, Refused: t.Refused,
		Tries: t.Results.Tries, BlockedTries: t.Results.BlockedTries, BytesUp: t.BytesUp, BytesDown: t.BytesDown,
	}
}

// SetFindings takes the status from before and after the gateway has stopped, because each has
// findings that the other lacks.
func (d *Document) SetFindings(before, after *client.SiteStatus) {
	compare := func(a, b client.SiteFinding) int {
		return cmp.Or(cmp.Compare(a.Target, b.Target),
			cmp.Compare(a.Conclusion, b.Conclusion), cmp.Compare(a.Namespace, b.Namespace),
			cmp.Compare(a.Section, b.Section), cmp.Compare(a.Sign, b.Sign))
	}

	all := slices.Concat(after.Findings, before.Findings)
	slices.SortStableFunc(all, compare)
	d.Findings = append(d.Findings,
		slices.CompactFunc(all, func(a, b client.SiteFinding) bool { return compare(a, b) == 0 })...)
	d.ProxyFindings = append(d.ProxyFindings, after.ProxyFindings...)
}

// AddMessages adds each line of text without the program's name.
func (d *Document) AddMessages(text string) {
	for line := range strings.Lines(text) {
		d.Messages = append(d.Messages, strings.TrimSpace(strings.TrimPrefix(line, "epx: ")))
	}
}
