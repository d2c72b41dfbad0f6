package inventory

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/accounting"
)

// MaxWait bounds Client.Wait.
const MaxWait = 300 * time.Second

// Client identifies the sender of a request, and has the options that its proxy user name asks for.
// It does not change once it has been admitted.
type Client struct {
	Principal string
	Password  gatewayapi.Digest
	Filter    gatewayapi.Filter
	// Selector is Filter as text. It is equal for equal filters.
	Selector string
	Session  string
	Target   string
	// Strict says that the session must never change its exit.
	Strict bool
	// Mirror asks the gateway to show every site the client's own TLS handshake.
	Mirror bool
	// Cache asks for scripts, styles and fonts from the gateway's cache.
	Cache bool
	// Pin is the namespace/name of the only proxy to use, or empty. That proxy is used regardless
	// of any evidence against it, and nothing is learned from its responses.
	Pin  string
	TTL  time.Duration
	Wait time.Duration
	// OutlastsRunBudget is as in accounting.Payer. It is set in a copy for one request.
	OutlastsRunBudget bool
}

// Payer returns c as Budgets see it.
func (c *Client) Payer() accounting.Payer {
	return accounting.Payer{Principal: c.Principal, OutlastsRunBudget: c.OutlastsRunBudget}
}

func (c *Client) sessionKey() sessionKey { return sessionKey{c.Principal, c.Session} }

// Wants reports whether the user name of c selects p.
func (c *Client) Wants(p *Proxy) bool {
	suitsSession := c.Session == "" || p.Spec.Rotating.KeepsSessions()
	suitsPin := c.Pin == "" || c.Pin == p.Spec.Name
	return suitsSession && suitsPin && c.Filter.Matches(&p.Spec.Proxy)
}
