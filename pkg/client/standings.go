package client

import (
	"context"
	"net/http"
	"net/url"
	"time"
)

// These are the values of ProxyStanding.Standing. Later releases may add others.
const (
	// StandingLastChoice is for a proxy that a site gets only if no other of its tier is left.
	StandingLastChoice = "last_choice"
	// StandingCooldown is for a proxy that a site does not get, until a time or until it works again.
	StandingCooldown = "cooldown"
	// StandingExcluded is for a proxy that a Budget or a Site's maxTier keeps from a site.
	StandingExcluded = "excluded"
)

// Standings says which available proxies the gateways pass over for each site.
type Standings struct {
	// Proxies is sorted by proxy, with the most severe standing first. It does not repeat the
	// cooldowns that Client.Cooldowns lists.
	Proxies []ProxyStanding `json:"standings"`
	// Sites begins with the entry for every site, whose Target is empty. Its counts include those
	// cooldowns.
	Sites []SiteStanding `json:"sites"`
}

// ProxyStanding says why a proxy is not open for a site.
type ProxyStanding struct {
	// Proxy is namespace/name.
	Proxy string `json:"proxy"`
	// Address is the proxy's host and port.
	Address string `json:"address,omitempty"`
	// ExitAddress is the IP address that targets see. It is empty if that is unknown.
	ExitAddress string `json:"exitAddress,omitempty"`
	// Target is a host, or empty for every site.
	Target   string `json:"target,omitempty"`
	Standing string `json:"standing"`
	// Cause is as in SiteExits.Causes.
	Cause string `json:"cause"`
	// Until is the end that the site has stated, on the server's clock, or zero.
	Until time.Time `json:"until,omitzero"`
	// Budget is the namespace/name of the Budget that has stopped the proxy.
	Budget string `json:"budget,omitempty"`
	// Principals are those for which the standing holds. It holds for all if there is none.
	Principals []string `json:"principals,omitempty"`
	// OpenToOthers says that another principal can use the proxy, so that it still counts as usable.
	OpenToOthers bool `json:"openToOthers,omitempty"`
}

// SiteStanding counts the exits of the available proxies by their standing with one site. Proxies with
// the same exit address count once.
type SiteStanding struct {
	Target string `json:"target,omitempty"`
	// Exits is the sum of the next four fields.
	Exits       int `json:"exits"`
	Usable      int `json:"usable"`
	LastChoices int `json:"lastChoices"`
	InCooldown  int `json:"inCooldown"`
	Excluded    int `json:"excluded"`
	// Unchecked says that no gateway has examined the site, so that fewer exits may be usable. That
	// happens with the less busy sites of a large fleet, unless StandingsQuery.Site names the site.
	Unchecked bool `json:"unchecked,omitempty"`
}

// StandingsQuery narrows Client.Standings. The zero value selects the sites of the last day, and those
// with a cooldown or a remembered block.
type StandingsQuery struct {
	// Site is a host.
	Site string
	// Namespace selects the proxies of one namespace.
	Namespace string
}

// Standings asks the gateways which proxies they pass over, which can take a second. The sites of other
// principals are included only if the token has the observer permission. It retries transient failures
// for 10 s. The error is *APIError, ErrBadAnswer or the context's error.
func (c *Client) Standings(ctx context.Context, q StandingsQuery) (all Standings, _ error) {
	query := url.Values{}
	if q.Site != "" {
		host, err := CanonicalTarget(q.Site)
		if err != nil {
			return all, err
		}
		query.Set("site", host)
	}
	if q.Namespace != "" {
		query.Set("namespace", q.Namespace)
	}

	// Each gateway names up to 10,000 proxies, and the server counts as many sites.
	const maxBytes = 64 << 20
	a, err := c.do(ctx, call{method: http.MethodGet, path: "/v1/standings", query: query, maxBytes: maxBytes}, http.StatusOK)
	if err != nil {
		return all, err
	}
	err = decode(a.body, &all)
	return all, err
}
