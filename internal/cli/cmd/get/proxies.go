// Package get implements the lists of epx get that show proxies, their origins and their use. The
// fields of -o json are named as in the HTTP API, and scripts depend on them.
package get

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"strings"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/route"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// ProxiesOptions are the inputs of epx get proxies.
type ProxiesOptions struct {
	*factory.Factory
	names     []string
	selection route.Selection
}

// NewProxies returns the command epx get proxies.
func NewProxies(f *factory.Factory) *cobra.Command {
	o := &ProxiesOptions{Factory: f}
	cmd := &cobra.Command{
		Use: "proxies [NAME...]", Aliases: []string{"proxy"},
		Short: "List proxies with their exits, load and cooldowns",
		Long: `List proxies with their exits, load and cooldowns. The attributes of a rotating
proxy include the values that clients can choose, as in country=de|us. Tiers and
prices are shown if a proxy has any.

CAUSE says why the last probe has failed. An External proxy that is out of use
for that reason is Failing, while -o json has its phase.`,
		ValidArgsFunction: f.CompleteNames(&v1alpha1.ProxyList{}),
		RunE: func(cmd *cobra.Command, args []string) error {
			o.names = args
			return runProxies(cmd.Context(), o)
		},
	}

	o.selection.Register(f, cmd)
	return cmd
}

func runProxies(ctx context.Context, o *ProxiesOptions) error {
	selector, err := o.selection.Selector()
	if err != nil {
		return err
	}

	c, err := o.Installation.API(ctx)
	if err != nil {
		return err
	}

	proxies, err := factory.Collect(c.Proxies(ctx, client.ListOptions{
		Namespace: o.Namespace(),
		Selector:  selector,
		PageSize:  1000,
	}))
	if err != nil {
		return err
	}
	if proxies, err = factory.Named(o.Installation, "proxy", proxies, o.names, func(p client.Proxy) (string, string) {
		return p.Namespace, p.Name
	}); err != nil {
		return err
	}

	cooldowns, err := c.CooldownsFor(ctx, "")
	if err != nil {
		return err
	}

	cooling := map[[2]string]int{}
	for _, cd := range cooldowns {
		cooling[[2]string{cd.Namespace, cd.Name}]++
	}

	var items []proxyItem
	for _, p := range proxies {
		items = append(items, proxyItem{
			p.Namespace, p.Name, p.Mode, p.Provider, p.Phase, p.Healthy, p.Cordoned,
			p.IP, p.Port, p.ExitAddress, p.Latency.Milliseconds(),
			p.ActiveLeases, p.MaxConcurrentLeases, cooling[[2]string{p.Namespace, p.Name}],
			p.Attributes, p.Rotating, p.Exhausted, p.Tier, p.Price,
			p.Failure, p.FailureReason, p.ObservedCountry,
		})
	}

	header, row := output.WithColumns(items, "NAME STATE PROVIDER ADDRESS EXIT LATENCY LEASES COOLDOWNS ATTRIBUTES", o.proxyRow, priceHeader, func(p proxyItem) ([]any, bool) {
		return []any{p.Tier, p.Price.PerGB, p.Price.PerHour}, p.Tier != 0 || p.Price != client.Price{}
	})
	header, row = output.WithColumns(items, header, row, "PER-REQUEST", func(p proxyItem) ([]any, bool) {
		return []any{p.Price.PerRequest}, p.Price.PerRequest != ""
	})
	header, row = output.WithColumns(items, header, row, "OBSERVED-COUNTRY", func(p proxyItem) ([]any, bool) {
		return []any{p.ObservedCountry}, p.ObservedCountry != ""
	})

	// The cause has blanks, so it comes last.
	header, row = output.WithColumns(items, header, row, "CAUSE", func(p proxyItem) ([]any, bool) {
		return []any{p.Failure}, p.Failure != ""
	})
	empty := ""
	if len(items) == 0 {
		empty = o.whyEmpty(ctx, c.Client, selector)
	}
	return output.List(o.Streams, items, empty, header, row)
}

// whyEmpty returns the note for a selector that matches no proxy.
func (o *ProxiesOptions) whyEmpty(ctx context.Context, c *client.Client, selector map[string]string) string {
	if country, asked := selector[policy.Country]; asked {
		rest := client.ListOptions{Namespace: o.Namespace(), Selector: policy.WithoutCountry(selector), PageSize: 1000}
		if others, err := factory.Collect(c.Proxies(ctx, rest)); err == nil && len(others) > 0 {
			return "No proxy matches: " + output.Printable(diagnosis.CountryHint(country, others), "") + "."
		}
	}
	return "No proxy matches. Add proxies with epx create pool, epx create vendor or epx import."
}

// proxyItem is the form of epx get proxies -o json.
type proxyItem struct {
	Namespace           string            `json:"namespace"`
	Name                string            `json:"name"`
	Mode                string            `json:"mode"`
	Provider            string            `json:"provider,omitempty"`
	Phase               string            `json:"phase"`
	Healthy             bool              `json:"healthy"`
	Cordoned            bool              `json:"cordoned"`
	IP                  string            `json:"ip,omitempty"`
	Port                int               `json:"port,omitempty"`
	ExitAddress         string            `json:"exitAddress,omitempty"`
	LatencyMillis       int64             `json:"latencyMillis,omitempty"`
	ActiveLeases        int               `json:"activeLeases"`
	MaxConcurrentLeases int               `json:"maxConcurrentLeases,omitempty"`
	Cooldowns           int               `json:"cooldowns"`
	Attributes          map[string]string `json:"attributes,omitempty"`
	Rotating            *client.Rotating  `json:"rotating,omitempty"`
	Exhausted           string            `json:"exhausted,omitempty"`
	Tier                int               `json:"tier"`
	Price               client.Price      `json:"price,omitzero"`
	Failure             string            `json:"failure,omitempty"`
	FailureReason       string            `json:"failureReason,omitempty"`
	ObservedCountry     string            `json:"observedCountry,omitempty"`
}

func (o *ProxiesOptions) proxyRow(p proxyItem) []any {
	state, latency, leases := p.state(), "", fmt.Sprint(p.ActiveLeases)
	address := ""
	if p.IP != "" {
		address = net.JoinHostPort(p.IP, fmt.Sprint(p.Port))
	}
	if p.Cordoned {
		state += ",Cordoned"
	}
	if p.Exhausted != "" {
		state += ",Exhausted"
	}

	exit := p.ExitAddress
	if p.Rotating != nil {
		exit = "rotating"
	}
	if p.LatencyMillis > 0 {
		latency = fmt.Sprint(p.LatencyMillis, "ms")
	}
	if p.MaxConcurrentLeases > 0 {
		leases += fmt.Sprint("/", p.MaxConcurrentLeases)
	}

	return []any{
		o.Installation.DisplayName(p.Namespace, p.Name), state, p.Provider, address,
		exit, latency, leases, p.Cooldowns, output.Pairs(p.selectors()),
	}
}

// state returns the phase, except for an External proxy whose probes fail. A Managed proxy also
// fails its probes while it boots.
func (p *proxyItem) state() string {
	isFailing := p.Mode == string(v1alpha1.ModeExternal) && !p.Healthy && p.Failure != ""
	if isFailing && p.Phase != string(v1alpha1.PhaseDeleting) {
		return "Failing"
	}
	return cmp.Or(p.Phase, "Pending")
}

// shownChoices bounds the values of one choice in a table.
const shownChoices = 5

// selectors returns the attributes, and the choices in the form de|us.
func (p *proxyItem) selectors() map[string]string {
	if p.Rotating == nil {
		return p.Attributes
	}

	selectors := map[string]string{}
	maps.Copy(selectors, p.Attributes)
	for key, values := range p.Rotating.Choices {
		selectors[key] = strings.Join(values[:min(len(values), shownChoices)], "|")
		if len(values) > shownChoices {
			selectors[key] += "|..."
		}
	}
	return selectors
}
