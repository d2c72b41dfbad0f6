package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/attention"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/internal/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// status is the form of epx status -o json.
type status struct {
	API       string `json:"api"`
	Gateway   string `json:"gateway,omitempty"`
	Proxies   int    `json:"proxies"`
	Available int    `json:"available"`
	Leases    int    `json:"leases"`
	Cooldowns int    `json:"cooldowns"`
	LastHour  struct {
		Connections int64               `json:"connections"`
		Failures    int64               `json:"failures"`
		Refused     int64               `json:"refused,omitempty"`
		Bytes       int64               `json:"bytes"`
		Bans        int64               `json:"bans"`
		Results     client.UsageResults `json:"results"`
	} `json:"lastHour"`
	blocking
	client.SiteStatus
	// PacedSites has the longest queue first, and then the busiest site.
	PacedSites []client.PacedTarget `json:"pacedSites"`
	// ExhaustedAccounts are the rotating proxies whose vendor has no traffic left for them.
	ExhaustedAccounts []exhaustedAccount `json:"exhaustedAccounts"`
	// Budgets are those that the user may see.
	Budgets []v1alpha1.Budget `json:"budgets"`
	// Problems has the texts of items.
	Problems []string `json:"problems"`

	items        []attention.Item
	pools        []v1alpha1.ProxyPool
	sites        troubledSites
	installation diagnosis.Installation
}

func (s *status) add(items []attention.Item) { s.items = append(s.items, items...) }

type exhaustedAccount struct {
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	Reason    string `json:"reason"`
}

func available(p client.Proxy) bool {
	// An operator of the first release does not set Unavailable.
	return p.Unavailable == "" && p.Healthy && !p.Cordoned && p.Phase != string(v1alpha1.PhaseDeleting)
}

func (a *app) statusCommand() *cobra.Command {
	var check bool
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show capacity, traffic and what needs attention",
		Long: `Show capacity, traffic and what needs attention.

A site needs attention if its crawl stands still, if it blocks a whole pool or
list, or if a request has waited ten seconds for anything but pacing. It also
needs attention if a fifth of its inspected requests in the last five to ten
minutes, and at least ten, ended blocked. Exhausted vendor accounts are listed
too, and so are budgets that are at least 80% spent or cannot count all of their
traffic, files that could not be reloaded, and lists that were not refreshed.

A site also needs attention if clients time out in its queue, if it seems to send
an unknown block page, or if a rule rejects all its responses. The hosts of a
broad crawl that have served no page are summed up in one line, and need none.

It also lists budgets, the rates and queues of paced sites, and what the gateway has
concluded about sites that limit, ban or fail. It names slow, flaky, forging and
rotating proxies, which do not count as needing attention.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, err := a.status(cmd.Context())
			if err != nil {
				return a.withSpace(err)
			}
			err = a.print(cmd.OutOrStdout(), s, func() { a.printStatus(cmd.OutOrStdout(), s) })
			if err == nil && check && len(s.Problems) > 0 {
				return &exitError{code: exitFailed}
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&check, "check", false, "exit with 1 if anything needs attention")
	return cmd
}

func (a *app) status(ctx context.Context) (*status, error) {
	c, err := a.api(ctx)
	if err != nil {
		return nil, err
	}
	storage, err := a.storage(ctx, c)
	if err != nil {
		return nil, err
	}
	s := &status{API: c.where, ExhaustedAccounts: []exhaustedAccount{}}
	s.add(itemsOf(storage.problems))
	s.add(itemsOf(a.inputProblems()))
	if err := a.checkPublicCertificate(); err != nil {
		s.add(about("the certificate of --public-host", err.Error()))
	}
	unhealthy, withoutSecret := 0, 0
	used := map[string]int{}
	for p, err := range c.Proxies(ctx, client.ListOptions{Namespace: a.namespace, PageSize: 1000}) {
		if err != nil {
			return nil, err
		}
		s.Proxies, s.Leases = s.Proxies+1, s.Leases+p.ActiveLeases
		used[p.Provider]++
		if available(p) {
			s.Available++
		} else if p.Exhausted != "" {
			s.ExhaustedAccounts = append(s.ExhaustedAccounts, exhaustedAccount{p.Namespace, p.Name, p.Exhausted})
			name := "proxy " + a.displayName(p.Namespace, p.Name)
			s.add(about(name, name+": "+p.Exhausted))
		} else if p.Phase == string(v1alpha1.PhaseUnhealthy) || p.Phase == string(v1alpha1.PhaseFailed) {
			unhealthy++
		} else if p.Unavailable == string(fleet.WithheldCredentials) {
			withoutSecret++
		}
	}
	if unhealthy > 0 {
		s.add(about("the unhealthy proxies", counted(unhealthy, "proxy is", "proxies are")+" Unhealthy or Failed; epx doctor names the cause"))
	}
	if withoutSecret > 0 {
		s.add(about("the missing Secrets", counted(withoutSecret, "proxy has", "proxies have")+" a missing or invalid Secret; epx doctor names it"))
	}
	if err := a.checkLocalGateway(ctx); err != nil {
		s.add(about("the gateway", err.Error()))
	}
	cooldowns, err := a.cooldowns(ctx, c, "")
	if err != nil {
		return nil, err
	}
	s.Cooldowns = len(cooldowns)
	if access, err := c.Access(ctx); err == nil {
		s.Gateway = access.URL
	}
	for u, err := range c.Usage(ctx, client.UsageByPrincipal, time.Hour) {
		if err != nil {
			return nil, err
		}
		h := &s.LastHour
		h.Connections, h.Failures, h.Bytes, h.Bans = h.Connections+u.Connections, h.Failures+u.Failures, h.Bytes+u.BytesUp+u.BytesDown, h.Bans+u.Bans
		h.Refused += u.Refused
		addResults(&h.Results, u.Results)
	}
	recent, err := collect(c.Usage(ctx, client.UsageByTarget, recentTraffic))
	if err != nil {
		return nil, err
	}
	if s.SiteStatus, err = readSiteStatus(ctx, c.Client, a.namespace); err != nil {
		return nil, err
	}
	if s.sites, err = readTroubledSites(ctx, c.Client, a.namespace, a.shorten); err != nil {
		return nil, err
	}
	if s.blocking, err = a.blocking(ctx, c, recent, s.sites); err != nil {
		return nil, err
	}
	s.add(a.blockingProblems(s.withoutWrongRules(s.Findings)))
	s.add(s.sites.problems())
	s.installation = diagnosis.InstallationOf(c.hasKube)
	if s.PacedSites, err = a.pacedSites(ctx, c, recent); err != nil {
		return nil, err
	}
	if c.hasKube {
		var problems []string
		s.pools, problems = a.objectProblems(ctx, used, "")
		s.add(itemsOf(problems))
	}
	s.Budgets = a.visibleBudgets(ctx, c)
	s.add(a.budgetProblems(s.Budgets...))
	s.Problems = textsOf(s.items)
	return s, nil
}

// inputProblems returns what is wrong with the files and the lists of epx serve or epx up.
func (a *app) inputProblems() []string {
	if dir, up, _ := a.local(); up != nil {
		return dir.Problems()
	}
	return nil
}

// checkPublicCertificate returns an error if its files would stop the next start, or soon will.
func (a *app) checkPublicCertificate() error {
	if _, up, _ := a.local(); up != nil && up.Public != nil {
		return up.Public.Check(time.Now())
	}
	return nil
}

// checkLocalGateway returns an error if the gateway of epx up is down. That of a cluster need not be reachable from this host.
func (a *app) checkLocalGateway(ctx context.Context) error {
	_, up, _ := a.local()
	if up == nil {
		return nil
	}
	u, err := url.Parse(up.Gateway)
	if err != nil {
		return err
	}
	conn, err := dialURL(ctx, u)
	if err != nil {
		return fmt.Errorf("the gateway is not reachable; %s logs gateway says why it stopped", a.self())
	}
	return conn.Close()
}

// objectProblems returns the pools, and what is wrong with providers and pools. used counts proxies by provider. It
// leaves out what the user may not read. With onlyPool, it leaves out the other pools and the providers that only they use.
func (a *app) objectProblems(ctx context.Context, used map[string]int, onlyPool string) (_ []v1alpha1.ProxyPool, problems []string) {
	var providers v1alpha1.ProviderHealthList
	var pools v1alpha1.ProxyPoolList
	if err := a.listVisible(ctx, &providers); err != nil && !apierrors.IsForbidden(err) {
		return nil, []string{"the Kubernetes API failed: " + err.Error()}
	}
	_ = a.listVisible(ctx, &pools)
	if onlyPool != "" {
		pools.Items = slices.DeleteFunc(pools.Items, func(p v1alpha1.ProxyPool) bool { return p.Name != onlyPool })
		providers.Items = slices.DeleteFunc(providers.Items, func(h v1alpha1.ProviderHealth) bool {
			return !slices.ContainsFunc(pools.Items, func(p v1alpha1.ProxyPool) bool { return slices.Contains(providersOf(&p), h.Name) })
		})
	}
	said := map[string]bool{} // Every provider repeats an error that concerns the whole file.
	for _, p := range providers.Items {
		delete(used, p.Name)
		for _, c := range p.Status.Conditions {
			if c.Status == metav1.ConditionFalse && !said[c.Message] {
				said[c.Message], problems = c.Type == v1alpha1.ConditionConfigurationAccepted, append(problems, fmt.Sprintf("provider %s: %s", p.Name, c.Message))
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(used)) {
		if name != "" && len(providers.Items) > 0 {
			problems = append(problems, fmt.Sprintf("provider %s is not in the providers file, but has %s; add it again, or their instances cannot be deleted",
				name, counted(used[name], "proxy", "proxies")))
		}
	}
	return pools.Items, slices.Concat(problems, poolProblems(pools.Items, a.displayName), providerWarnings(providers.Items))
}

// poolProblems says what holds each pool back.
func poolProblems(pools []v1alpha1.ProxyPool, displayName func(namespace, name string) string) (problems []string) {
	for _, p := range pools {
		if problem := poolProblem(&p); problem != "" {
			problems = append(problems, fmt.Sprintf("pool %s: %s", displayName(p.Namespace, p.Name), problem))
		}
	}
	return problems
}

// providerWarnings returns the first warning of each provider.
func providerWarnings(providers []v1alpha1.ProviderHealth) (warnings []string) {
	for _, p := range providers {
		for _, target := range p.Status.Targets {
			if text, ok := strings.CutPrefix(target.Message, provider.WarningPrefix); ok {
				warnings = append(warnings, fmt.Sprintf("provider %s: %s", p.Name, text))
				break
			}
		}
	}
	return warnings
}

func (a *app) printStatus(w io.Writer, s *status) {
	h := s.LastHour
	fmt.Fprintf(w, "API         %s\nGateway     %s\n", s.API, printable(cmp.Or(s.Gateway, "none"), ""))
	fmt.Fprintf(w, "Proxies     %d of %d available\nLeases      %d, including sessions\nCooldowns   %d\n", s.Available, s.Proxies, s.Leases, s.Cooldowns)
	requests := fmt.Sprintf("%s (%d failed)", counted(int(h.Connections), "request", "requests"), h.Failures)
	if h.Refused > 0 {
		requests += fmt.Sprintf(", %d refused", h.Refused)
	}
	fmt.Fprintf(w, "Last hour   %s, %.1f MB, %s\n", requests, float64(h.Bytes)/1e6, counted(int(h.Bans), "ban", "bans"))
	printResults(w, h.Results)
	if len(s.pools) > 0 {
		fmt.Fprintln(w)
		table(w, "POOL"+poolHeader[len("NAME"):], s.pools, a.poolRow)
	} else if s.Proxies == 0 {
		fmt.Fprintln(w, "\nAdd proxies with epx create pool, epx create vendor or epx import.")
	}
	if len(s.Budgets) > 0 {
		fmt.Fprintln(w)
		table(w, "BUDGET"+budgetHeader[len("NAME"):], s.Budgets, a.budgetRow)
	}
	a.printPacedSites(w, s.PacedSites)
	s.sites.beyondProblems().write(w, s.installation)
	if line := diagnosis.NeverServed(s.Findings); line != "" {
		fmt.Fprintln(w, "\n"+printable(line, "")+".")
	}
	if lines := diagnosis.Proxies(s.ProxyFindings, a.shorten); len(lines) > 0 {
		fmt.Fprintln(w, "\nProxies:")
		for _, line := range lines {
			fmt.Fprintln(w, "  "+printable(line, ""))
		}
	}
	if len(s.Problems) > 0 {
		fmt.Fprintln(w, "\nNeeds attention:")
	}
	for _, problem := range s.Problems {
		fmt.Fprintln(w, "  "+printable(problem, ""))
	}
}
