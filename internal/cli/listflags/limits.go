package listflags

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/embedded"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/importer"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/manifest"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/pricing"
)

// smallVolume is the number of bytes below which a --budget such as 5k is probably meant as a cost.
const smallVolume = 1_000_000

// Limits are the rates and the budget of one run. They become Sites and a Budget of its gateway.
type Limits struct {
	Rates  v1alpha1.SiteRateLimit
	Budget pricing.Limit
}

// Register adds --rate, --rate-per-exit and --budget.
func (l *Limits) Register(f *pflag.FlagSet) {
	f.Func("rate", "highest `RATE` for each host, such as 0.5/s or 30/m",
		manifest.SetRate(&l.Rates.Total))
	f.Func("rate-per-exit", "highest `RATE` for each host and exit",
		manifest.SetRate(&l.Rates.PerExit))
	f.Func("budget", "stop and exit with 7 at this cost or volume `LIMIT`, such as 5 or 2G",
		l.Budget.SetForRun)
}

// hasRate reports whether --rate or --rate-per-exit was given.
func (l *Limits) hasRate() bool { return l.Rates != v1alpha1.SiteRateLimit{} }

// HasBudget reports whether --budget was given.
func (l *Limits) HasBudget() bool { return l.Budget != pricing.Limit{} }

// checkUnused returns the error for a run without a gateway of its own.
func (l *Limits) checkUnused() error {
	const needs = "needs --proxies, --proxy or -f; for a running gateway, use"
	switch {
	case l.Rates.Total != "":
		return exit.Usagef("--rate %s epx create site HOST --rate %s", needs, l.Rates.Total)
	case l.Rates.PerExit != "":
		return exit.Usagef("--rate-per-exit %s epx create site HOST --rate-per-exit %s", needs, l.Rates.PerExit)
	case l.HasBudget():
		daily := l.Budget
		daily.Period = v1alpha1.BudgetPeriodDay
		return exit.Usagef("--budget %s epx create budget NAME --limit %s", needs, &daily)
	}
	return nil
}

// addTo adds the limits to the objects of the files.
func (l *Limits) addTo(read *embedded.Inputs, list *importer.Flags, notes io.Writer) error {
	namespaces := proxyNamespaces(read, list)
	// Each namespace has its own queues and Budgets, so two would allow twice as much.
	if len(namespaces) > 1 && (l.Rates.Total != "" || l.HasBudget()) {
		return exit.Usagef("--rate and --budget need all proxies in one namespace, but they are in %s; "+
			"remove metadata.namespace from the files", strings.Join(namespaces, ", "))
	}

	for _, namespace := range namespaces {
		if l.hasRate() {
			l.addRates(read.Objects, namespace, notes)
		}
		if l.HasBudget() {
			if err := l.addBudget(read.Objects, namespace, list, notes); err != nil {
				return err
			}
		}
	}
	return nil
}

// proxyNamespaces returns, in order, the namespaces that have proxies.
func proxyNamespaces(read *embedded.Inputs, list *importer.Flags) (namespaces []string) {
	if list.Given() {
		namespaces = append(namespaces, read.Namespace)
	}
	for _, p := range read.Objects.Proxies {
		namespaces = append(namespaces, p.Namespace)
	}
	slices.Sort(namespaces)
	return slices.Compact(namespaces)
}

// addRates gives each Site of a namespace the rates that it does not state, and adds a Site for the
// hosts that none governs.
func (l *Limits) addRates(objects *embedded.Objects, namespace string, notes io.Writer) {
	coversAnyHost := false
	for _, s := range objects.Sites {
		if s.Namespace != namespace || s.Spec.HostsWithHeader != nil { // Such a Site has no stated rates.
			continue
		}

		for _, note := range l.describe(s) {
			fmt.Fprintln(notes, "epx:", note)
		}
		rates := &s.Spec.RateLimit
		rates.Total = cmp.Or(rates.Total, l.Rates.Total)
		rates.PerExit = cmp.Or(rates.PerExit, l.Rates.PerExit)
		coversAnyHost = coversAnyHost || slices.Contains(s.Spec.Hosts, site.AnyHost)
	}

	if !coversAnyHost {
		objects.Sites = append(objects.Sites, &v1alpha1.Site{
			Namespace: namespace, Name: diagnosis.SiteOfRateFlags,
			Spec: v1alpha1.SiteSpec{Hosts: []v1alpha1.SiteHost{site.AnyHost}, RateLimit: l.Rates},
		})
	}
}

// describe says where the flags do not simply apply to each host of s.
func (l *Limits) describe(s *v1alpha1.Site) (notes []string) {
	named := slices.DeleteFunc(slices.Clone(s.Spec.Hosts), func(h v1alpha1.SiteHost) bool { return h == site.AnyHost })
	for _, r := range []struct {
		flag       string
		given, own v1alpha1.Rate
	}{
		{"--rate", l.Rates.Total, s.Spec.RateLimit.Total},
		{"--rate-per-exit", l.Rates.PerExit, s.Spec.RateLimit.PerExit},
	} {
		switch {
		case r.given == "":
		case r.own != "":
			notes = append(notes, fmt.Sprintf("the Site %s keeps its own rate of %s in place of %s", s.Name, r.own, r.flag))
		case len(named) > 1:
			notes = append(notes, fmt.Sprintf("the hosts of the Site %s share one %s", s.Name, r.flag))
		}
	}
	return notes
}

func (l *Limits) addBudget(objects *embedded.Objects, namespace string, list *importer.Flags, notes io.Writer) error {
	hasPrice := list.Metered() ||
		slices.ContainsFunc(objects.Proxies, func(p *v1alpha1.Proxy) bool { return pricing.IsMetered(p.Spec.Price) })
	if l.Budget.MaxCost != "" && !hasPrice {
		return exit.Usagef("--budget %s is a cost, but no proxy has a price per GB or per request; "+
			"add --price-per-gb or --price-per-request, or give a volume such as 2G", l.Budget.MaxCost)
	}
	if bytes := l.Budget.Bytes(); bytes > 0 && bytes < smallVolume {
		output.Warn(notes, fmt.Sprintf("--budget allows only %d bytes; a cost has no suffix", bytes))
	}

	b := &v1alpha1.Budget{Namespace: namespace, Name: budget.RunName}
	l.Budget.ApplyTo(&b.Spec)
	objects.Budgets = append(objects.Budgets, b)
	return nil
}
