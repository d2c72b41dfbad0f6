package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/attention"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// pingTimeout is how long the operator may take to respond before the console says that it is down.
const pingTimeout = 3 * time.Second

// feeds are everything that the pages show.
type feeds struct {
	ping      *feed[struct{}]
	status    *feed[client.Status]
	attention *feed[[]attention.Item]
	proxies   *feed[[]client.Proxy]
	// groups is derived from proxies.
	groups    *feed[[]*groupRow]
	cooldowns *feed[[]client.Cooldown]
	holders   *feed[[]client.Holder]
	blocked   *feed[[]client.BlockedGroup]
	paced     *feed[[]client.PacedTarget]
	standings *feed[standings]
	// troubled has the sites in trouble by host.
	troubled      *feed[troubledSites]
	proxyFindings *feed[[]client.ProxyFinding]
	// access has no password.
	access *feed[client.Access]
	// usage is by window.Name.
	usage map[string]usageFeeds
	bills map[billKey]*feed[bill]
	// principalsDay is the bill of the last 24 hours by principal.
	principalsDay *feed[bill]

	budgets   *feed[[]budgetRow]
	pools     *feed[[]v1alpha1.ProxyPool]
	providers *feed[[]v1alpha1.ProviderHealth]
}

type usageFeeds struct {
	byProxy, byPrincipal, byTarget *feed[map[string]client.Usage]
	history                        *feed[[]client.UsageStep]
}

func (c *Console) newFeeds() feeds {
	api := c.o.API
	f := feeds{
		ping:      &feed[struct{}]{fetch: c.ping},
		status:    &feed[client.Status]{leastPause: maxPause, fetch: api.Status},
		attention: &feed[[]attention.Item]{leastPause: attentionPause, fetch: c.o.Attention},
		proxies: &feed[[]client.Proxy]{what: "proxies", fetch: func(ctx context.Context) ([]client.Proxy, error) {
			return collect(api.Proxies(ctx, client.ListOptions{Namespace: c.o.Namespace, PageSize: 1000}), nil)
		}},
		groups: &feed[[]*groupRow]{what: "groups", fetch: c.listGroups},
		cooldowns: &feed[[]client.Cooldown]{what: "cooldowns",
			fetch: func(ctx context.Context) ([]client.Cooldown, error) {
				return collect(api.Cooldowns(ctx, client.CooldownOptions{}), func(cd client.Cooldown) bool {
					return c.shows(cd.Namespace)
				})
			}},
		holders: &feed[[]client.Holder]{what: "lease holders",
			fetch: func(ctx context.Context) ([]client.Holder, error) {
				return collect(api.Holders(ctx), func(h client.Holder) bool { return c.shows(h.Namespace) })
			}},
		blocked:  &feed[[]client.BlockedGroup]{what: "blocked groups", fetch: c.listBlockedGroups},
		paced:    &feed[[]client.PacedTarget]{what: "paced sites", fetch: api.PacedTargets},
		troubled: &feed[troubledSites]{what: "current traffic", leastPause: time.Second, fetch: c.listTroubledSites},
		standings: &feed[standings]{what: "usable exits", leastPause: time.Second,
			fetch: func(ctx context.Context) (standings, error) { return c.readStandings(ctx, "") }},
		proxyFindings: &feed[[]client.ProxyFinding]{what: "findings about proxies", leastPause: time.Second,
			fetch: func(ctx context.Context) ([]client.ProxyFinding, error) {
				status, err := api.SiteStatus(ctx)
				return slices.DeleteFunc(status.ProxyFindings, func(f client.ProxyFinding) bool { return !c.shows(f.Namespace) }), err
			}},
		access: &feed[client.Access]{what: "the gateway's address",
			fetch: func(ctx context.Context) (client.Access, error) {
				access, err := api.Access(ctx)
				if access.Password = (client.Secret{}); errors.Is(err, client.ErrNotFound) { // there is no gateway
					err = nil
				}
				return access, err
			}},
		usage:     map[string]usageFeeds{},
		bills:     map[billKey]*feed[bill]{},
		budgets:   &feed[[]budgetRow]{what: "Budgets", leastPause: time.Second, fetch: c.listBudgets},
		pools:     &feed[[]v1alpha1.ProxyPool]{what: "pools", fetch: c.listPools},
		providers: &feed[[]v1alpha1.ProviderHealth]{what: "providers", fetch: c.listProviders},
	}

	for _, w := range windows() {
		f.usage[w.Name] = usageFeeds{
			byProxy:     usageFeed(api, client.UsageByProxy, w.length),
			byPrincipal: usageFeed(api, client.UsageByPrincipal, w.length),
			byTarget:    usageFeed(api, client.UsageByTarget, w.length),
			history: &feed[[]client.UsageStep]{what: "traffic history",
				fetch: func(ctx context.Context) ([]client.UsageStep, error) {
					return collect(api.UsageHistory(ctx, "", w.length), nil)
				}},
		}
	}

	for _, p := range periods() {
		for _, b := range breakdowns() {
			f.bills[billKey{p.Name, b.By}] = c.billFeed(p, b.By)
		}
	}
	f.principalsDay = c.billFeed(lastDay(), client.UsageByPrincipal)
	return f
}

func (c *Console) shows(namespace string) bool {
	return c.o.Namespace == "" || namespace == c.o.Namespace
}

// ping notices an outage sooner than the other feeds, whose requests may rightly take long.
func (c *Console) ping(ctx context.Context) (struct{}, error) {
	timeout := cmp.Or(c.o.pingTimeout, pingTimeout)
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	var err error
	for _, err = range c.o.API.Proxies(ctx, client.ListOptions{PageSize: 1}) {
		break
	}

	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("no leader responded within %s", timeout)
	}
	return struct{}{}, err
}

func usageFeed(api *client.Client, by client.UsageBy, window time.Duration) *feed[map[string]client.Usage] {
	return &feed[map[string]client.Usage]{what: "traffic by " + string(by),
		fetch: func(ctx context.Context) (map[string]client.Usage, error) {
			byKey := map[string]client.Usage{}
			for u, err := range api.Usage(ctx, by, window) {
				if err != nil {
					return nil, err
				}
				byKey[u.Key] = u
			}
			return byKey, nil
		}}
}

// collect returns the entries that keep accepts; all if it is nil.
func collect[T any](entries iter.Seq2[T, error], keep func(T) bool) (all []T, err error) {
	for entry, err := range entries {
		if err != nil {
			return nil, err
		}
		if keep == nil || keep(entry) {
			all = append(all, entry)
		}
	}
	return all, nil
}
