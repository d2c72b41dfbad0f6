// Package report reads how an installation is doing and what needs attention. Only this package
// decides that, so epx status, the console and the webhook agree. epx top and epx doctor use parts.
package report

import (
	"context"
	"maps"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/attention"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// Status is the form of epx status -o json.
type Status struct {
	API       string `json:"api"`
	Gateway   string `json:"gateway,omitempty"`
	Proxies   int    `json:"proxies"`
	Available int    `json:"available"`
	Leases    int    `json:"leases"`
	// Cooldowns counts those with an end and those without one.
	Cooldowns   int `json:"cooldowns"`
	LastChoices int `json:"lastChoices"`
	// Exits has the sites that cannot use every exit, and the proxies that the gateways pass over.
	Exits    client.Standings `json:"exits"`
	LastHour struct {
		Connections int64               `json:"connections"`
		Failures    int64               `json:"failures"`
		Refused     int64               `json:"refused,omitempty"`
		Bytes       int64               `json:"bytes"`
		Bans        int64               `json:"bans"`
		Results     client.UsageResults `json:"results"`
		// Since is set if the operator has counted for less than an hour.
		Since time.Time `json:"since,omitzero"`
	} `json:"lastHour"`
	// CutOffSince is set while the operator is cut off from the Kubernetes API server.
	CutOffSince time.Time `json:"cutOffSince,omitzero"`
	// Unreadable are the kinds of object that the operator cannot read, unless it is cut off.
	Unreadable []client.UnreadableKind `json:"unreadable,omitempty"`
	// Gateways is nil if the installation has none.
	Gateways *client.GatewayStatus `json:"gateways,omitempty"`
	// Probes is left for the caller to set with ReadProbeTraffic.
	Probes *ProbeTraffic `json:"probes,omitempty"`
	blocking
	client.SiteStatus
	// PacedSites has the longest queue first, and then the busiest site.
	PacedSites []client.PacedTarget `json:"pacedSites"`
	// ExhaustedAccounts are the rotating proxies whose vendor has no traffic left for them.
	ExhaustedAccounts []ExhaustedAccount `json:"exhaustedAccounts"`
	// CountryMismatches are no part of Problems.
	CountryMismatches []CountryMismatch `json:"countryMismatches,omitempty"`
	// ClockAheadSeconds is how far the operator's clock is ahead of the API server's, if they differ
	// by more than 30 seconds. It is no part of Problems.
	ClockAheadSeconds int64 `json:"clockAheadSeconds,omitempty"`
	// Budgets are those that the user may see.
	Budgets []v1alpha1.Budget `json:"budgets"`
	// Problems has the texts of Items.
	Problems []string `json:"problems"`

	// Items are what needs attention, and Sites are what the gateway has concluded.
	Items []attention.Item `json:"-"`
	Sites TroubledSites    `json:"-"`

	pools        []v1alpha1.ProxyPool
	standings    diagnosis.Standings
	installation diagnosis.Installation
	// unhealthyNote describes unhealthy proxies that need no attention.
	unhealthyNote string
}

func (s *Status) add(items ...attention.Item) { s.Items = append(s.Items, items...) }

// ExhaustedAccount is a rotating proxy whose vendor has no traffic left for it.
type ExhaustedAccount struct {
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	Reason    string `json:"reason"`
}

// Available reports whether p can take requests.
func Available(p client.Proxy) bool {
	// An operator of the first release does not set Unavailable.
	return p.Unavailable == "" && p.Healthy && !p.Cordoned && p.Phase != string(v1alpha1.PhaseDeleting)
}

// ReadStatus reads the status from the API, from Kubernetes and from the data directory, as far as
// the installation has them.
func ReadStatus(ctx context.Context, in *factory.Installation) (*Status, error) {
	c, err := in.API(ctx)
	if err != nil {
		return nil, err
	}

	storage, err := ReadStorage(ctx, in, c)
	if err != nil {
		return nil, err
	}

	s := &Status{API: c.Where, ExhaustedAccounts: []ExhaustedAccount{}}
	s.add(itemsOf(storage.Problems)...)
	for _, risk := range itemsOf(storage.Risks) {
		s.add(minor(risk))
	}
	s.add(itemsOf(InputProblems(in))...)
	if err := checkPublicCertificate(in); err != nil {
		s.add(about("the certificate of --public-host", err.Error()))
	}

	s.add(receiverProblems(in)...)
	health := fleetHealth{installation: in, lists: map[string]healthCount{}}
	exits := newFixedExits()
	withoutSecret := 0
	used := map[string]int{}
	for p, err := range c.Proxies(ctx, client.ListOptions{Namespace: in.Namespace(), PageSize: 1000}) {
		if err != nil {
			return nil, err
		}

		s.Proxies, s.Leases = s.Proxies+1, s.Leases+p.ActiveLeases
		used[p.Provider]++
		health.add(p)
		exits.add(p)
		s.compareCountries(&p)
		if p.Exhausted != "" {
			s.ExhaustedAccounts = append(s.ExhaustedAccounts, ExhaustedAccount{p.Namespace, p.Name, p.Exhausted})
			name := "proxy " + in.DisplayName(p.Namespace, p.Name)
			s.add(aboutObject(attention.Proxy, p.Namespace+"/"+p.Name, name, name+": "+p.Exhausted))
		} else if p.Unavailable == string(fleet.WithheldCredentials) {
			withoutSecret++
		}
	}

	s.Available = health.all.available
	s.add(health.problems()...)
	s.unhealthyNote = health.note()
	s.add(health.cannotStart(ctx, c)...)
	if withoutSecret > 0 {
		text := output.Counted(withoutSecret, "proxy has", "proxies have") +
			" a missing or invalid Secret; epx doctor names it"
		s.add(aboutObject(attention.Proxy, "", "the missing Secrets", text))
	}

	if err := s.readOperator(ctx, in, c); err != nil {
		return nil, err
	}

	cooldowns, err := c.CooldownsFor(ctx, "")
	if err != nil {
		return nil, err
	}

	if err := s.readStandings(ctx, in, c, len(cooldowns)); err != nil {
		return nil, err
	}
	if access, err := c.Access(ctx); err == nil {
		s.Gateway = access.URL
	}

	for u, err := range c.Usage(ctx, client.UsageByPrincipal, time.Hour) {
		if err != nil {
			return nil, err
		}
		h := &s.LastHour
		h.Connections, h.Failures, h.Bytes, h.Bans = h.Connections+
			u.Connections, h.Failures+u.Failures, h.Bytes+u.BytesUp+u.BytesDown, h.Bans+u.Bans
		h.Refused += u.Refused
		diagnosis.AddResults(&h.Results, u.Results)
	}

	recent, err := factory.Collect(c.Usage(ctx, client.UsageByTarget, recentTraffic))
	if err != nil {
		return nil, err
	}
	if s.SiteStatus, err = readSiteStatus(ctx, c.Client, in.Namespace()); err != nil {
		return nil, err
	}
	if s.Sites, err = ReadTroubledSites(ctx, c.Client, in.Namespace(), in.Shorten); err != nil {
		return nil, err
	}
	if s.blocking, err = readBlocking(ctx, in, c, recent, s.Sites); err != nil {
		return nil, err
	}

	s.add(blockingProblems(in, s.withoutWrongRules(s.Findings).withoutBypassed(s.Sites))...)
	s.add(s.Sites.Problems()...)
	refused := bannedProxies(recent, cooldowns)
	exits.addAvoided(s.standings, s.Sites, refused)
	maps.DeleteFunc(refused, func(host string, _ sets.Set[string]) bool { return s.Sites.bypassesBlocks(host) })
	s.add(exits.problems(in, refused, s.Items)...)
	s.installation = c.Advice()
	if s.PacedSites, err = pacedSites(ctx, in, c, recent); err != nil {
		return nil, err
	}

	if err := s.readCluster(ctx, in, c, used); err != nil {
		return nil, err
	}

	s.Budgets = visibleBudgets(ctx, c)
	s.add(budgetProblems(in, s.Budgets...)...)
	s.Problems = textsOf(s.Items)
	return s, nil
}

// Attention returns the function with which a console reads what needs attention.
func Attention(in *factory.Installation) func(context.Context) ([]attention.Item, error) {
	return func(ctx context.Context) ([]attention.Item, error) {
		s, err := ReadStatus(ctx, in)
		if err != nil {
			return nil, WithDiskProblem(in, err)
		}
		return s.Items, nil
	}
}
