package server

import (
	"math"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
)

const (
	// maxRowGroups bounds each list of proxy groups (pools, imported lists or single proxies) in
	// one row of the /v1/activity response.
	maxRowGroups = 8
	// maxRowFindings bounds the findings (the gateways' conclusions about a site) in one row of the
	// /v1/activity response. It also bounds the row's entries for waiting requests.
	maxRowFindings = 16
)

type activityView struct {
	Key              string                   `json:"key"`
	Address          string                   `json:"address,omitzero"`
	Requests         int64                    `json:"requests"`
	Failures         int64                    `json:"failures"`
	Refused          int64                    `json:"refused,omitzero"`
	PerSecond        float64                  `json:"perSecond"`
	BytesUp          int64                    `json:"bytesUp"`
	BytesDown        int64                    `json:"bytesDown"`
	Bans             int64                    `json:"bans"`
	CostPerHour      money.Amount             `json:"costPerHour"`
	Inspected        *inspectedView           `json:"inspected,omitzero"`
	Groups           []groupUseView           `json:"groups,omitempty"`
	OnlyProxy        string                   `json:"onlyProxy,omitzero"`
	OnlyProxyAddress string                   `json:"onlyProxyAddress,omitzero"`
	Pacing           []pacingView             `json:"pacing,omitempty"`
	BlockedGroups    []blockedGroupView       `json:"blockedGroups,omitempty"`
	ExitsInCooldown  int                      `json:"exitsInCooldown,omitzero"`
	PausedProxies    []string                 `json:"pausedProxies,omitempty"`
	Exits            *exitsView               `json:"exits,omitzero"`
	UnappliedSites   []unappliedView          `json:"unappliedSites,omitempty"`
	CooldownUntil    time.Time                `json:"cooldownUntil,omitzero"`
	Rejections       []rejectionView          `json:"rejections,omitempty"`
	SessionMoves     usage.SessionMoves       `json:"sessionMoves,omitempty"`
	BudgetRefusal    string                   `json:"budgetRefusal,omitzero"`
	ProxyRefusal     *gatewayapi.ProxyRefusal `json:"proxyRefusal,omitzero"`
	Findings         []siteFindingView        `json:"findings,omitempty"`
	Waiting          []waitingView            `json:"waiting,omitempty"`
	BannedGroups     []string                 `json:"bannedGroups,omitempty"`
	LastPageAt       time.Time                `json:"lastPageAt,omitzero"`
	NeverServed      bool                     `json:"neverServed,omitzero"`
	OthersServe      bool                     `json:"othersServe,omitzero"`
	PagesPerBan      int64                    `json:"pagesPerBan,omitzero"`
}

type rejectionView struct {
	Sign  string `json:"sign"`
	Tries int64  `json:"tries"`
}

type inspectedView struct {
	OK               int64   `json:"ok"`
	Banned           int64   `json:"banned"`
	RateLimited      int64   `json:"rateLimited"`
	Tries            int64   `json:"tries"`
	BannedShare      float64 `json:"bannedShare"`
	RateLimitedShare float64 `json:"rateLimitedShare"`
	TriesPerRequest  float64 `json:"triesPerRequest"`
	LatencyMillis    int64   `json:"latencyMillis"`
	FetchMillis      int64   `json:"fetchMillis,omitzero"`
	Rule             string  `json:"rule,omitzero"`
	Forbidden        int64   `json:"forbidden,omitzero"`
	ServerErrors     int64   `json:"serverErrors,omitzero"`
	Controls         int64   `json:"controls,omitzero"`

	UnmirroredRefusals int64 `json:"unmirroredRefusals,omitzero"`
}

type groupUseView struct {
	Group    string `json:"group"`
	Tier     int    `json:"tier"`
	Rotating bool   `json:"rotating,omitzero"`
	Requests int64  `json:"requests"`
}

func activityViewOf(row *usage.ActivityRow, window time.Duration) *activityView {
	served := float64(row.Connections) - float64(row.Failures) - float64(row.Results.Banned) - float64(row.Results.RateLimited)
	view := &activityView{
		Key: row.Key, Requests: row.Connections, Failures: row.Failures,
		Refused: row.Refused, PerSecond: ratio(max(served, 0), window.Seconds()),
		BytesUp: row.BytesUp, BytesDown: row.BytesDown, Bans: row.Bans,
		CostPerHour: row.CostPerHour, Inspected: inspectedViewOf(&row.Recent),
		OnlyProxy: row.OnlyProxy(), SessionMoves: row.SessionMoves,
		BudgetRefusal: row.BudgetRefusal, ProxyRefusal: row.ProxyRefusal,
	}

	for _, use := range row.Groups[:min(len(row.Groups), maxRowGroups)] {
		view.Groups = append(view.Groups, groupUseView{
			Group:    use.Group,
			Tier:     int(use.Tier),
			Rotating: use.Rotating,
			Requests: use.Requests,
		})
	}

	for _, rejection := range row.Rejections {
		view.Rejections = append(view.Rejections, rejectionView(rejection))
	}
	return view
}

func inspectedViewOf(recent *usage.Recent) *inspectedView {
	r := recent.Results
	if r == (usage.Results{}) && recent.ServerErrors == 0 && recent.Controls == 0 && recent.InspectedFailures == 0 {
		return nil
	}

	ended := float64(r.OK) + float64(r.Banned) + float64(r.RateLimited)
	blocked := min(r.BlockedTries, r.Tries)
	limited := min(recent.RateLimitedTries, blocked)

	// A request whose body broke off counts as a failure, although it has had a response. That
	// response is counted neither as blocked nor as a page.
	failedAfterResponse := max(recent.ServerErrors, min(recent.Failures, r.Tries-blocked-r.OK))
	view := &inspectedView{
		OK: r.OK, Banned: r.Banned, RateLimited: r.RateLimited, Tries: r.Tries, Rule: recent.Rule,
		BannedShare:      ratio(float64(blocked-limited), float64(r.Tries)),
		RateLimitedShare: ratio(float64(limited), float64(r.Tries)),
		TriesPerRequest:  ratio(float64(r.Tries), ended+float64(failedAfterResponse)),
		Forbidden:        min(recent.Forbidden, r.Banned),
		ServerErrors:     min(recent.ServerErrors, recent.Failures),
		Controls:         recent.Controls,

		UnmirroredRefusals: recent.UnmirroredRefusals,
	}

	view.FetchMillis = int64(min(ratio(float64(recent.FetchMillis), ended), math.MaxInt32))
	if timed := ended + float64(recent.InspectedFailures); timed > 0 {
		total := float64(recent.LatencyMillis) + float64(recent.FailureLatencyMillis)
		view.LatencyMillis = int64(min(total/timed, math.MaxInt32))
	}
	return view
}

// ratio returns part / whole with four decimals, or 0 if whole is 0.
func ratio(part, whole float64) float64 {
	if whole == 0 {
		return 0
	}
	return math.Round(part/whole*1e4) / 1e4
}
