package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/util/duration"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// The forms of -o json. Their fields are named as in the HTTP API, and scripts depend on them.
type (
	proxyItem struct {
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
	}
	leaseItem struct {
		LeaseID     string    `json:"leaseID"`
		Proxy       string    `json:"proxy"`
		ExitAddress string    `json:"exitAddress,omitempty"`
		Exit        string    `json:"exit,omitempty"`
		Session     string    `json:"session,omitempty"`
		Target      string    `json:"target,omitempty"`
		ExpiresAt   time.Time `json:"expiresAt"`
	}
	cooldownItem struct {
		Proxy       string    `json:"proxy"`
		ExitAddress string    `json:"exitAddress,omitempty"`
		Target      string    `json:"target,omitempty"`
		Result      string    `json:"result"`
		Until       time.Time `json:"until"`
	}
)

func (a *app) getCommand() *cobra.Command {
	var s selection
	var target string
	proxies := &cobra.Command{
		Use: "proxies [NAME...]", Aliases: []string{"proxy"}, Short: "List proxies with their exits, load and cooldowns",
		Long: `List proxies with their exits, load and cooldowns. The attributes of a rotating
proxy include the values that clients can choose, as in country=de|us. Tiers and
prices are shown if a proxy has any.`,
		ValidArgsFunction: a.complete(&v1alpha1.ProxyList{}),
		RunE:              func(cmd *cobra.Command, names []string) error { return a.getProxies(cmd, &s, names) },
	}
	s.register(a, proxies)
	cooldowns := &cobra.Command{
		Use: "cooldowns", Aliases: []string{"cooldown", "bans"}, Short: "List the exits that are in cooldown, and for which sites", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return a.getCooldowns(cmd, target) },
	}
	cooldowns.Flags().StringVar(&target, "target", "", "list only the cooldowns that apply to this `HOST`")
	return parent("get", "List proxies, pools, vendors, sites, budgets and more",
		proxies, cooldowns, a.getSitesCommand(), a.getBudgetsCommand(), a.getPresetsCommand(), getVendorsCommand(a), getSourcesCommand(a), getProvidersCommand(a), getTokensCommand(a),
		&cobra.Command{
			Use: "pools [NAME...]", Aliases: []string{"pool"}, Short: "List pools with their size and state",
			ValidArgsFunction: a.complete(&v1alpha1.ProxyPoolList{}), RunE: a.getPools,
		},
		&cobra.Command{
			Use: "leases", Aliases: []string{"lease", "sessions"}, Short: "List the leases and sessions of your token", Args: cobra.NoArgs,
			RunE: func(cmd *cobra.Command, _ []string) error { return a.getLeases(cmd) },
		},
	)
}

// list prints items as a JSON or YAML array, or as a table. Without items it prints the advice instead of a table.
func list[T any](a *app, w io.Writer, items []T, advice, header string, row func(T) []any) error {
	return a.print(w, append([]T{}, items...), func() {
		if len(items) == 0 {
			fmt.Fprintln(a.notes, advice)
		} else {
			table(w, header, items, row)
		}
	})
}

// named returns the items with the given names, or all without names.
func named[T any](a *app, kind string, items []T, names []string, key func(T) (namespace, name string)) ([]T, error) {
	if len(names) == 0 {
		return items, nil
	}
	var out []T
	for _, want := range names {
		i := slices.IndexFunc(items, func(item T) bool {
			namespace, name := key(item)
			return want == namespace+"/"+name || want == a.displayName(namespace, name)
		})
		if i < 0 {
			return nil, notFoundf("there is no %s %q", kind, want)
		}
		out = append(out, items[i])
	}
	return out, nil
}

// cooldowns lists those that keep the gateway from connecting to host, or all without one. The API's own filter leaves out the
// cooldowns of parent domains.
func (a *app) cooldowns(ctx context.Context, c *api, host string) ([]client.Cooldown, error) {
	all, err := collect(c.Cooldowns(ctx, client.CooldownOptions{}))
	return slices.DeleteFunc(all, func(cd client.Cooldown) bool {
		applies := host == "" || cd.Target == "" || strings.HasSuffix("."+host, "."+cd.Target)
		return !applies || a.namespace != "" && cd.Namespace != a.namespace
	}), err
}

func (a *app) getProxies(cmd *cobra.Command, s *selection, names []string) error {
	selector, err := s.selector()
	if err != nil {
		return err
	}
	c, err := a.api(cmd.Context())
	if err != nil {
		return err
	}
	proxies, err := collect(c.Proxies(cmd.Context(), client.ListOptions{Namespace: a.namespace, Selector: selector, PageSize: 1000}))
	if err != nil {
		return err
	}
	if proxies, err = named(a, "proxy", proxies, names, func(p client.Proxy) (string, string) { return p.Namespace, p.Name }); err != nil {
		return err
	}
	cooldowns, err := a.cooldowns(cmd.Context(), c, "")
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
			p.Namespace, p.Name, p.Mode, p.Provider, p.Phase, p.Healthy, p.Cordoned, p.IP, p.Port, p.ExitAddress, p.Latency.Milliseconds(),
			p.ActiveLeases, p.MaxConcurrentLeases, cooling[[2]string{p.Namespace, p.Name}], p.Attributes, p.Rotating, p.Exhausted, p.Tier, p.Price,
		})
	}
	header, row := withColumns(items, "NAME STATE PROVIDER ADDRESS EXIT LATENCY LEASES COOLDOWNS ATTRIBUTES", a.proxyRow, priceHeader, func(p proxyItem) ([]any, bool) {
		return []any{p.Tier, p.Price.PerGB, p.Price.PerHour}, p.Tier != 0 || p.Price != client.Price{}
	})
	return list(a, cmd.OutOrStdout(), items, "No proxy matches. Add proxies with epx create pool, epx create vendor or epx import.", header, row)
}

func (a *app) proxyRow(p proxyItem) []any {
	state, latency, leases := cmp.Or(p.Phase, "Pending"), "", fmt.Sprint(p.ActiveLeases)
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
	return []any{a.displayName(p.Namespace, p.Name), state, p.Provider, address, exit, latency, leases, p.Cooldowns, pairs(p.selectors())}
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

func remaining(until time.Time) string { return duration.HumanDuration(max(0, time.Until(until))) }

func (a *app) getLeases(cmd *cobra.Command) error {
	c, err := a.api(cmd.Context())
	if err != nil {
		return err
	}
	var items []leaseItem
	for l, err := range c.Leases(cmd.Context()) {
		if err != nil {
			return err
		}
		if a.namespace == "" || a.namespace == l.Proxy.Namespace {
			items = append(items, leaseItem{l.ID, l.Proxy.Namespace + "/" + l.Proxy.Name, l.Proxy.ExitAddress, l.Exit, l.Session, l.Target, l.ExpiresAt})
		}
	}
	return list(a, cmd.OutOrStdout(), items, "There are no leases or sessions.", "PROXY EXIT SESSION TARGET EXPIRES", func(l leaseItem) []any {
		return []any{a.shorten(l.Proxy), cmp.Or(l.Exit, l.ExitAddress), l.Session, l.Target, remaining(l.ExpiresAt)}
	})
}

func (a *app) getCooldowns(cmd *cobra.Command, target string) error {
	target, err := canonicalTarget(target)
	if err != nil {
		return err
	}
	c, err := a.api(cmd.Context())
	if err != nil {
		return err
	}
	cooldowns, err := a.cooldowns(cmd.Context(), c, target)
	if err != nil {
		return err
	}
	var items []cooldownItem
	for _, cd := range cooldowns {
		items = append(items, cooldownItem{cd.Namespace + "/" + cd.Name, cd.ExitAddress, cd.Target, string(cd.Result), cd.Until})
	}
	return list(a, cmd.OutOrStdout(), items, "There are no cooldowns.", "PROXY EXIT TARGET RESULT ENDS", func(cd cooldownItem) []any {
		return []any{a.shorten(cd.Proxy), cd.ExitAddress, cmp.Or(cd.Target, "*"), cd.Result, remaining(cd.Until)}
	})
}

// listVisible lists in all namespaces unless --namespace is set, or in the context's if the user may not.
func (a *app) listVisible(ctx context.Context, into kube.ObjectList, options ...kube.ListOption) error {
	c, home, err := a.kube(ctx)
	if errors.As(err, &noKubernetesError{}) {
		return a.listFromAPI(ctx, into, err)
	} else if err != nil {
		return err
	}
	if err = c.List(ctx, into, append(options, kube.InNamespace(a.namespace))...); apierrors.IsForbidden(err) && a.namespace == "" {
		return c.List(ctx, into, append(options, kube.InNamespace(home))...)
	}
	return err
}

func (a *app) getPools(cmd *cobra.Command, names []string) error {
	var all v1alpha1.ProxyPoolList
	if err := a.listVisible(cmd.Context(), &all); err != nil {
		return err
	}
	pools, err := named(a, "pool", all.Items, names, func(p v1alpha1.ProxyPool) (string, string) { return p.Namespace, p.Name })
	if err != nil {
		return err
	}
	for i := range pools {
		pools[i].SetGroupVersionKind(v1alpha1.GroupVersion().WithKind(v1alpha1.KindProxyPool))
		pools[i].ManagedFields = nil
	}
	header, row := withColumns(pools, poolHeader, a.poolRow, priceHeader, poolPriceCells)
	return list(a, cmd.OutOrStdout(), pools, "There are no pools. Add one with epx create pool.", header, row)
}

const priceHeader = "TIER PER-GB PER-HOUR"

func poolPriceCells(p v1alpha1.ProxyPool) (cells []any, set bool) {
	spec := &p.Spec.Template.Spec
	if spec.Price == nil {
		return []any{spec.Tier, "", ""}, spec.Tier != 0
	}
	return []any{spec.Tier, spec.Price.PerGB, spec.Price.PerHour}, true
}

const poolHeader = "NAME READY SIZE PROVIDER STATE ROLLOUT ROTATION AGE"

func (a *app) poolRow(p v1alpha1.ProxyPool) []any {
	reason := func(kind string) string {
		if c := meta.FindStatusCondition(p.Status.Conditions, kind); c != nil {
			return c.Reason
		}
		return ""
	}
	size, state := "fixed", reason(v1alpha1.ConditionReady)
	if s := p.Spec.Autoscaling; s != nil {
		size = fmt.Sprintf("%d..%d", s.MinReplicas, s.MaxReplicas)
	}
	if p.DeletionTimestamp != nil {
		state = "Deleting"
	}
	return []any{
		a.displayName(p.Namespace, p.Name), fmt.Sprintf("%d/%d", p.Status.ReadyReplicas, p.Status.DesiredReplicas), size, p.Spec.Template.Spec.Provider,
		state, reason(v1alpha1.ConditionUpToDate), reason(v1alpha1.ConditionRotationBlocked), duration.HumanDuration(time.Since(p.CreationTimestamp.Time)),
	}
}
