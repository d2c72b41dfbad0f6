package dashboard

import "strings"

// Row is a row of panels with a title.
type Row struct {
	Title  string
	Panels []Panel
}

// Panel is the short description of a panel, from which Build derives Grafana's form.
type Panel struct {
	Title, Description string
	// Unit is one of Grafana's unit IDs, "s" or "reqps" for example.
	Unit    string
	Queries []Query
	// Stacked stacks the series, to show them as parts of a whole.
	Stacked bool
	// Stat shows the last value as a number instead of a graph.
	Stat bool
	// Bad is the value from which that number is red. With 0, it never is.
	Bad float64
	// Page is the documentation page that the panel links to, relative to docs/.
	Page string
	// Width is the number of grid columns, out of 24. 0 means 8.
	Width int
}

// Query is one expression of a panel. Expr can contain these placeholders:
//
//	@    the label matchers that select the operator
//	@p   those of @, and the provider
//	@n   those of @, and the namespace of Proxies
//	@g   the label matchers that select the gateways
//	[r]  the range that Grafana chooses for rates
type Query struct{ Expr, Legend string }

// These label matchers apply the dashboard's variables.
const (
	byJob       = `job=~"$job"`
	byProvider  = byJob + `,provider=~"$provider"`
	byNamespace = byJob + `,namespace=~"$namespace"`
)

func (q Query) expression() string {
	return strings.NewReplacer("@p", byProvider, "@n", byNamespace, "@g", `job=~"$gateway"`, "@", byJob, "[r]", "[$__rate_interval]").Replace(q.Expr)
}

// one returns a panel with a single query.
func one(title, unit, expr, legend, description string) Panel {
	return Panel{Title: title, Unit: unit, Queries: []Query{{Expr: expr, Legend: legend}}, Description: description}
}

func (p Panel) stacked() Panel { p.Stacked = true; return p }

func (p Panel) wide(columns int) Panel { p.Width = columns; return p }

func (p Panel) linkTo(page string) Panel { p.Page = page; return p }

func (p Panel) also(expr, legend string) Panel {
	p.Queries = append(p.Queries, Query{Expr: expr, Legend: legend})
	return p
}

// quantiles returns a panel with a histogram's median and 99th percentile. matchers can contain
// placeholders such as "@".
func quantiles(title, metric, matchers, description string) Panel {
	at := func(q string) string {
		return "histogram_quantile(" + q + ", sum by (le) (rate(" + metric + "_bucket{" + matchers + "}[r])))"
	}
	return one(title, "s", at("0.5"), "p50", description).also(at("0.99"), "p99")
}

// Board describes one dashboard.
type Board struct {
	// File is where its JSON is kept, relative to the repository's root.
	File                    string
	UID, Title, Description string
	Rows                    []Row
}

// Overview is the dashboard for people who run crawlers.
func Overview() Board {
	return Board{
		File: "config/monitoring/dashboard/egress-proxies-overview.json", UID: "egress-proxies-overview", Title: "Egress proxies: overview",
		Description: "Results, blocks, pacing, Budgets, capacity and pools.", Rows: overview(),
	}
}

// Internals is the dashboard that shows every metric of the operator, from symptoms at the top to
// causes at the bottom.
func Internals() Board {
	return Board{
		File: "config/monitoring/dashboard/egress-proxies.json", UID: "egress-proxies-operator", Title: "Egress proxies: internals",
		Description: "egress-proxies-operator: leases, proxy health, providers and the operator process.",
		Rows:        []Row{glance(), leases(), api(), leaseStore(), fleet(), pools(), bans(), pacing(), health(), providers(), reconciler(), collector(), configuration(), process()},
	}
}

// Boards returns all dashboards.
func Boards() []Board { return []Board{Overview(), Internals()} }
