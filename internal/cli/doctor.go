package cli

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/through"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/authority"
	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const (
	checkTimeout = 20 * time.Second
	// maxProblems is how many problems of providers and pools fit in one finding.
	maxProblems = 3
)

// finding is the result of one check, and the form of epx doctor -o json.
type finding struct {
	Check string `json:"check"`
	// Result is ok, warning or failed.
	Result  string `json:"result"`
	Message string `json:"message"`
}

// warningError is a fault that does not stop a crawl.
type warningError struct{ error }

// doctor checks the links from the API to a site in order. Each check uses what the earlier ones found.
type doctor struct {
	*app
	selection selection
	// site is what the last check fetches.
	site *url.URL
	// comparison has the flags of --compare.
	comparison comparisonFlags
	// provider has the flags of --provider.
	provider providerCheckFlags

	client  *api
	proxies []client.Proxy
	pools   []v1alpha1.ProxyPool
	// asleep names a matching pool that is scaled to zero, if no proxy matches.
	asleep  string
	gateway *gateway
	dial    through.DialFunc
}

func (a *app) doctorCommand() *cobra.Command {
	d := &doctor{app: a}
	cmd := &cobra.Command{
		Use:   "doctor [URL]",
		Short: "Check each link from the API to a site",
		Long: `Check the API, the token, the lease store and the disk of epx up, the selector,
the proxies' health, cooldowns and the gateway, and then fetch URL through it.
With epx up or a cluster, URL defaults to the proxies' probe URL. The command
stops at the first broken link, names the cause and exits with 1.

With --compare, find out how a site blocks. It fetches URL with and without
inspection through a few exits of up to eight pools, lists or vendors, and tries
mirror where only inspection is refused. If the gateway has learned a rate, 24
more requests show whether the limit is per address. Nothing is retried or
banned, but Budgets, maxTier and a Site's rates apply. It prints a finding and
the next step, and exits with 1 unless the URL works.

With --provider, the operator checks a cloud's credentials, permissions,
firewall, quota, location, machine type, stock and image, with calls that cost
nothing. Other providers show their health check. --create also rents one VM,
fetches URL through it, deletes it and prints a report without secrets, account
IDs or addresses. It exits with 1 if a check fails.`,
		Example: `  epx doctor --attr country=de https://shop.example/
  epx doctor --compare --header 'User-Agent: shop-crawler' https://shop.example/item/7
  epx doctor --provider hetzner --region fsn1 --create > report.txt`,
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              d.run,
	}
	d.selection.register(a, cmd)
	d.comparison.register(cmd)
	d.provider.register(a, cmd)
	return cmd
}

func (d *doctor) run(cmd *cobra.Command, args []string) (err error) {
	if len(args) > 0 {
		if d.site, err = url.Parse(args[0]); err != nil || d.site.Hostname() == "" || d.site.Scheme != "http" && d.site.Scheme != "https" {
			return usagef("URL must begin with http:// or https://")
		}
	}
	if err := d.provider.check(cmd, d.site != nil); err != nil {
		return err
	}
	if d.provider.name != "" {
		return d.checkProvider(cmd)
	}
	if _, err := d.selection.selector(); err != nil {
		return err
	}
	if d.comparison.enabled {
		return d.compare(cmd)
	}
	if d.comparison.given() {
		return usagef("--header and --inspect-allow-http need --compare")
	}
	var findings []finding
	var result error
	for _, check := range []struct {
		name string
		run  func(context.Context) (string, error)
	}{
		{"api", d.checkAPI}, {"token", d.checkToken}, {"storage", d.checkStorage}, {"providers", d.checkProviders},
		{"selector", d.checkSelector}, {"health", d.checkHealth}, {"cooldowns", d.checkCooldowns}, {"gateway", d.checkGateway}, {"site", d.checkSite},
	} {
		ctx, cancel := context.WithTimeout(cmd.Context(), checkTimeout)
		message, err := "not checked while the pool is scaled to zero", error(nil)
		if d.asleep == "" || check.name == "gateway" { // A request would start an instance, which can cost money.
			message, err = check.run(ctx)
		}
		cancel()
		if cmd.Context().Err() != nil {
			return cmd.Context().Err()
		}
		f := finding{check.name, "ok", message}
		if errors.As(err, &warningError{}) {
			f.Result, f.Message = "warning", err.Error()
		} else if err != nil {
			f.Result, f.Message, result = "failed", err.Error(), &exitError{code: exitFailed}
		}
		if findings = append(findings, f); d.output == "" {
			fmt.Fprintf(cmd.OutOrStdout(), "%-8s %-10s %s\n", f.Result, f.Check, printable(f.Message, ""))
		}
		if result != nil {
			break
		}
	}
	return cmp.Or(d.print(cmd.OutOrStdout(), findings, func() {}), result)
}

// logOf says where to read why a program is down.
func (d *doctor) logOf(program string) string {
	if err := d.checkSpace(); err != nil {
		return "; " + err.Error()
	}
	if _, up, _ := d.local(); up != nil && !up.Serves() {
		return fmt.Sprintf("; epx up restarts it, and %s logs %s says why it stopped", d.self(), program)
	}
	return "; check that " + program + " is running"
}

func (d *doctor) checkAPI(ctx context.Context) (_ string, err error) {
	var network *net.OpError
	if d.client, err = d.api(ctx); errors.As(err, &network) {
		return "", fmt.Errorf("%w%s", err, d.logOf("operator"))
	} else if err != nil {
		_, message := explain(ctx, err)
		return "", errors.New(message)
	}
	return "reached " + d.client.where, nil
}

func (d *doctor) checkToken(ctx context.Context) (_ string, err error) {
	if d.proxies, err = collect(d.client.Proxies(ctx, client.ListOptions{PageSize: 1000})); errors.Is(err, client.ErrUnauthorized) {
		return "", errWrongToken
	}
	return "accepted, and it can see " + counted(len(d.proxies), "proxy", "proxies"), err
}

func (d *doctor) checkProviders(ctx context.Context) (string, error) {
	if problems := d.inputProblems(); len(problems) > 0 {
		return "", warningError{errors.New(strings.Join(problems, "; "))}
	}
	if !d.client.hasKube {
		return "not checked without access to Kubernetes", nil
	}
	var problems []string
	pool := d.selection.attributes[v1alpha1.AttributePool]
	d.pools, problems = d.objectProblems(ctx, nil, pool)
	switch {
	case len(problems) > maxProblems:
		return "", warningError{fmt.Errorf("%s; and %d more, see %s status", strings.Join(problems[:maxProblems], "; "), len(problems)-maxProblems, d.self())}
	case len(problems) > 0:
		return "", warningError{errors.New(strings.Join(problems, "; "))}
	case pool != "":
		return "no problem is reported for the pool " + pool + " or its providers", nil
	}
	return "no provider or pool reports a problem", nil
}

func (d *doctor) checkSelector(context.Context) (string, error) {
	message, err := d.selectProxies()
	if err == nil {
		return message, nil
	}
	for _, p := range d.pools {
		if d.selects(&p) && p.Spec.Autoscaling != nil && p.Status.DesiredReplicas == 0 {
			d.asleep = p.Name
			return fmt.Sprintf("matches the pool %s, which is scaled to zero and starts with the first request", p.Name), nil
		}
	}
	return "", cmp.Or(d.emptyPool(), err)
}

// selects reports whether the selector would match the members of a pool.
func (d *doctor) selects(p *v1alpha1.ProxyPool) bool {
	for key, value := range d.selection.attributes {
		if (key != v1alpha1.AttributePool || value != p.Name) && string(p.Spec.Template.Spec.Attributes[key]) != value {
			return false
		}
	}
	return true
}

// emptyPool says why a pool that the selector means has no ready member. It returns nil if there is no such pool.
func (d *doctor) emptyPool() error {
	for _, p := range d.pools {
		if !d.selects(&p) || p.Status.ReadyReplicas > 0 {
			continue
		}
		why := poolProblem(&p)
		if why == "" && p.Status.ObservedGeneration == p.Generation && p.Status.DesiredReplicas == 0 {
			why = "it is scaled to zero"
		}
		return fmt.Errorf("the pool %s has no ready member: %s", d.displayName(p.Namespace, p.Name), cmp.Or(why, poolProgress(&p).text))
	}
	return nil
}

// selectProxies applies one condition after the other, to name the one that leaves no proxy.
func (d *doctor) selectProxies() (string, error) {
	if len(d.proxies) == 0 {
		return "", errors.New("there are no proxies that this token may use; add some with epx create pool, epx create vendor or epx import")
	}
	// of returns the values that a proxy has or admits for key.
	narrow := func(key, want string, of func(client.Proxy) []string) error {
		values := map[string]bool{}
		d.proxies = slices.DeleteFunc(d.proxies, func(p client.Proxy) bool {
			own := of(p)
			for _, value := range own {
				values[value] = true
			}
			return !policy.Choices{key: own}.Admits(key, want)
		})
		if values[policy.AnyValue] {
			delete(values, policy.AnyValue)
			values["any of letters and digits"] = true
		}
		known := slices.Sorted(maps.Keys(values))
		switch {
		case len(d.proxies) > 0:
			return nil
		case len(known) == 0:
			return fmt.Errorf("the selector matches no proxy: none has the attribute %s; epx get proxies shows the attributes", key)
		}
		return fmt.Errorf("the selector matches no proxy: none has %s=%s; the values are %s", key, want, strings.Join(known[:min(10, len(known))], ", "))
	}
	if d.namespace != "" {
		if err := narrow("namespace", d.namespace, func(p client.Proxy) []string { return []string{p.Namespace} }); err != nil {
			return "", err
		}
	}
	for _, key := range slices.Sorted(maps.Keys(d.selection.attributes)) {
		if err := narrow(key, d.selection.attributes[key], func(p client.Proxy) []string { return selectableValues(p, key) }); err != nil {
			return "", err
		}
	}
	return "matches " + counted(len(d.proxies), "proxy", "proxies"), nil
}

func selectableValues(p client.Proxy, key string) []string {
	if value, ok := p.Attributes[key]; ok {
		return []string{value}
	}
	if p.Rotating == nil {
		return nil
	}
	return p.Rotating.Choices[key]
}

func (d *doctor) checkCooldowns(ctx context.Context) (string, error) {
	if d.site == nil {
		return "not checked without a URL", nil
	}
	host, err := client.CanonicalTarget(d.site.Hostname())
	if err != nil {
		return "", errors.New("the URL's host name is invalid")
	}
	cooldowns, err := d.cooldowns(ctx, d.client, host)
	if err != nil {
		return "", err
	}
	cooling := map[[2]string]bool{}
	for _, cd := range cooldowns {
		cooling[[2]string{cd.Namespace, cd.Name}] = true
	}
	usable := len(slices.DeleteFunc(slices.Clone(d.proxies), func(p client.Proxy) bool { return cooling[[2]string{p.Namespace, p.Name}] }))
	if usable == 0 {
		return "", fmt.Errorf("every available proxy is in cooldown for %s; see epx get cooldowns, and use epx unban or epx rotate", d.site.Hostname())
	}
	return fmt.Sprintf("%d of %d available proxies can be used for %s", usable, len(d.proxies), d.site.Hostname()), nil
}

func (d *doctor) checkGateway(ctx context.Context) (string, error) {
	message, err := d.reachGateway(ctx, "wait=0")
	if err != nil {
		return "", err
	}
	return message, checkCADates(d.gateway.access.CACertificate, time.Now())
}

// checkCADates warns if clients on this host would reject every inspected response.
func checkCADates(published string, now time.Time) error {
	all, _ := authority.ParseCertificates([]byte(published))
	if len(all) == 0 || slices.ContainsFunc(all, func(c *x509.Certificate) bool { return !now.Before(c.NotBefore) && now.Before(c.NotAfter) }) {
		return nil
	}
	return warningError{fmt.Errorf("inspection fails, because its CA is valid only from %s to %s; check this host's clock, and then restart epx up or epx serve, or renew a CA of your own",
		all[0].NotBefore.Format(time.RFC3339), all[0].NotAfter.Format(time.RFC3339))}
}

// reachGateway sets d.gateway, whose user name has the selector and more, and d.dial.
func (d *doctor) reachGateway(ctx context.Context, more ...string) (_ string, err error) {
	parameters, err := (&route{selection: d.selection}).parameters(d.namespace)
	if err != nil {
		return "", err
	}
	if d.gateway, err = gatewayOf(ctx, d.client, append(parameters, more...)); err != nil {
		return "", err
	}
	if d.dial, err = d.dialer(ctx, d.gateway); err != nil {
		return "", err
	}
	var rejected *through.RejectedError
	switch err := through.Check(ctx, d.dial, d.gateway.access.Credentials); {
	case err == nil:
		return d.gateway.access.URL + " accepts the credentials", nil
	case !errors.As(err, &rejected):
		return "", fmt.Errorf("the gateway at %s is not reachable: %w%s", d.gateway.access.URL, err, d.logOf("egress-gateway"))
	default:
		return "", fmt.Errorf("%w; check that its --api leads to this operator, and that both have the same GATEWAY_TOKEN", err)
	}
}

func (d *doctor) checkSite(ctx context.Context) (string, error) {
	if d.site == nil {
		return "not checked; pass a URL", nil
	}
	var answer gatewayAnswer
	res, err := fetch(ctx, d.site, answer.transport(d.gateway.url.User, d.dial)) //nolint:bodyclose // fetch closes it
	if err == nil {
		err = answer.read(res)
	}
	if err != nil {
		return "", fmt.Errorf("%s: %w", shown(d.site), err)
	}
	message := fmt.Sprintf("%s responded with %d through %s", shown(d.site), res.StatusCode, d.shorten(answer.proxy))
	switch {
	case res.Header.Get("Proxy-Status") != "" && res.StatusCode >= 400 || res.StatusCode >= 500:
		return "", fmt.Errorf("%s; the site is down, or the proxy cannot or may not connect to it", message)
	case res.StatusCode == http.StatusForbidden || res.StatusCode == http.StatusTooManyRequests:
		return "", fmt.Errorf("%s; if the site has banned this exit, report it with epx ban", message)
	}
	return message, nil
}

// fetch gets the head of a response, and follows no redirect.
func fetch(ctx context.Context, u *url.URL, transport *http.Transport) (*http.Response, error) {
	defer transport.CloseIdleConnections()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), nil)
	if err != nil {
		return nil, errors.New("the URL is invalid")
	}
	res, err := transport.RoundTrip(req)
	if err == nil {
		_ = res.Body.Close()
	}
	return res, err
}

// shown leaves out the parts of a URL that can hold a token.
func shown(u *url.URL) string {
	return (&url.URL{Scheme: u.Scheme, Host: u.Host, Path: u.Path}).String()
}
