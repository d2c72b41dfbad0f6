package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/duration"
	"k8s.io/apimachinery/pkg/util/validation"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/manifest"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/pricing"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
)

// siteFlags are the flags of create site.
type siteFlags struct {
	waiting
	// spec has the fields that a flag sets directly.
	spec        v1alpha1.SiteSpec
	hosts       []string
	expect      []string
	expectPaths []string
	cooldown    time.Duration
	maxTries    int32
	dryRun      bool
}

func (a *app) createSiteCommand() *cobra.Command {
	var s siteFlags
	cmd := &cobra.Command{
		Use:   "site NAME",
		Short: "Describe how a site blocks requests, and limit their rate",
		Long: `Describe how a site shows that it blocks a request. The rules apply to inspected
requests through the proxies of the same namespace. Each rule flag can be
repeated, and the first that matches decides. Without any, 403 and the known
challenge headers are bans, and 429 is a rate limit. To combine conditions in
one rule, print the Site with --dry-run, edit it and use epx apply.

The rates hold across all gateways. An uninspected tunnel counts as one request.`,
		Example: `  epx create site shop.example --banned-text 'id="captcha"'
  epx create site books.example --expect 'class="price"' --expect-path /book/
  epx create site news.example --rate 20/s --rate-per-exit 30/m
  epx create site everywhere --host '*' --robots examplebot --refuse image,font,media
  epx create site shop --host shop.example --host shop-cdn.example --forbidden-path /account/ --cooldown 30m`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			object, err := s.site(cmd, args[0])
			if err != nil {
				return err
			}
			warn(a.notes, siteWarnings(object)...)
			if s.dryRun {
				if a.output == "" {
					a.output = "yaml"
				}
				return a.print(cmd.OutOrStdout(), object, nil)
			}
			return a.createSite(cmd, object, s.waiting)
		},
	}
	s.register(cmd)
	f := cmd.Flags()
	f.StringSliceVar(&s.hosts, "host", nil, "`HOST` with its subdomains, an address, or * for every other host; can be repeated (default: NAME, if it has a dot)")
	registerRuleFlags(f, &s.spec.Rules)
	f.StringArrayVar(&s.expect, "expect", nil, "`TEXT` that every good HTML page has; a page without it is retried and marked; can be repeated")
	f.StringArrayVar(&s.expectPaths, "expect-path", nil, "path `PREFIX` of the pages to which --expect applies (default: every page)")
	f.DurationVar(&s.cooldown, "cooldown", 0, "how long a banned exit is not used for the site (default: the operator's --cooldown-window)")
	f.Int32Var(&s.maxTries, "max-tries", site.DefaultMaxTries, "maximum `NUMBER` of tries for a request; 1 turns retries and control requests off")
	f.StringVar(&s.spec.ControlPath, "control-path", "", "`PATH` of a page that shows whether an exit is banned (default: one that was fetched recently)")
	f.Func("repeat-posts", "path `PREFIX` of POSTs that only read and may be sent again, such as /graphql; can be repeated", func(list string) error {
		for _, prefix := range splitPaths(list) {
			s.spec.RepeatablePosts = append(s.spec.RepeatablePosts, v1alpha1.PathPrefix(prefix))
		}
		return nil
	})
	f.Func("refuse", "`KINDS` of request that get 403 instead of an exit: image, font, media, style, script, or all", func(kinds string) error {
		for kind := range strings.SplitSeq(kinds, ",") {
			kind = strings.ToLower(strings.TrimSpace(kind))
			if !slices.Contains([]site.Resource{site.Image, site.Font, site.Media, site.Style, site.Script, site.Everything}, site.Resource(kind)) {
				return errors.New("each kind must be image, font, media, style, script or all")
			}
			s.spec.Refuse = append(s.spec.Refuse, v1alpha1.ResourceKind(kind))
		}
		return nil
	})
	f.Func("robots", "obey robots.txt as the crawler with this `NAME`, such as examplebot", func(name string) error {
		s.spec.Robots = &v1alpha1.SiteRobots{UserAgent: name}
		return nil
	})
	f.BoolVar(&s.spec.Mirror, "mirror", false, "show the site the client's own TLS handshake and HTTP/2 under inspection")
	f.BoolVar(&s.spec.Streaming, "streaming", false, "pass bodies on as they arrive, resume none, and start no second try beside a silent one")
	f.BoolVar(&s.spec.Passthrough, "passthrough", false, "never inspect TLS connections to the site")
	f.BoolVar(&s.spec.InsecureSkipVerify, "insecure-skip-verify", false, "accept any certificate of the site under inspection, if the operator allows that")
	f.Func("rate", "highest `RATE` of requests through all exits together, such as 20/s, 30/m, 100/h or 7/2s", setRate(&s.spec.RateLimit.Total))
	f.Func("rate-per-exit", "highest `RATE` of requests through each exit", setRate(&s.spec.RateLimit.PerExit))
	f.Func("max-tier", "highest `TIER` of the proxies that the site may use, from 0 to 9 (default: every tier)", pricing.SetTier(&s.spec.MaxTier))
	f.BoolVar(&s.dryRun, "dry-run", false, "print the Site instead of creating it; epx apply --dry-run checks it")
	return cmd
}

func setRate(rate *v1alpha1.Rate) func(string) error {
	return func(text string) error {
		text = manifest.NormalizeRate(text)
		*rate = v1alpha1.Rate(text)
		_, err := site.ParseRate(text)
		return err
	}
}

// site leaves the validation of most values to the API server, whose messages name the field.
func (s *siteFlags) site(cmd *cobra.Command, name string) (*v1alpha1.Site, error) {
	if len(validation.IsDNS1123Subdomain(name)) > 0 {
		return nil, usagef("NAME must be lowercase letters, digits, hyphens and dots, such as shop or shop.example")
	}
	if s.spec.Mirror && s.spec.Passthrough {
		return nil, usagef("--mirror cannot be combined with --passthrough, which turns inspection off")
	}
	object := &v1alpha1.Site{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: s.spec}
	expected, err := s.expectedTexts()
	if err != nil {
		return nil, err
	}
	object.Spec.Expect = expected
	hosts := s.hosts
	if len(hosts) == 0 {
		if !strings.Contains(name, ".") {
			return nil, usagef("--host is required unless NAME is a host name, such as shop.example")
		}
		hosts = []string{name}
	}
	for _, given := range hosts {
		host, err := siteHost(strings.TrimSpace(given))
		if err != nil {
			return nil, err
		}
		object.Spec.Hosts = append(object.Spec.Hosts, host)
	}
	if cmd.Flags().Changed("cooldown") {
		object.Spec.Cooldown = v1alpha1.NewDuration(s.cooldown)
	}
	if cmd.Flags().Changed("max-tries") {
		object.Spec.MaxTries = &s.maxTries
	}
	return printableSite(object), nil
}

func (s *siteFlags) expectedTexts() (all []v1alpha1.ExpectedText, _ error) {
	var prefix v1alpha1.PathPrefix
	switch {
	case slices.Contains(s.expect, ""):
		return nil, usagef("--expect needs a text that every good page has")
	case len(s.expectPaths) == 0:
	case len(s.expect) == 0:
		return nil, usagef("--expect-path needs --expect")
	case len(s.expectPaths) > 1, len(splitPaths(s.expectPaths[0])) > 1:
		return nil, usagef("--expect-path takes one path; for several, print the Site with --dry-run, edit it and use epx apply")
	case !strings.HasPrefix(s.expectPaths[0], "/"):
		return nil, usagef("--expect-path must begin with /")
	default:
		prefix = v1alpha1.PathPrefix(s.expectPaths[0])
	}
	for _, text := range s.expect {
		all = append(all, v1alpha1.ExpectedText{Text: text, PathPrefix: prefix})
	}
	return all, nil
}

func siteHost(given string) (v1alpha1.SiteHost, error) {
	if given == site.AnyHost {
		return site.AnyHost, nil
	}
	host, err := canonicalTarget(given)
	if err != nil || host == "" {
		return "", usagef("--host must be a host name such as shop.example, which includes its subdomains, an address, or *")
	}
	return v1alpha1.SiteHost(host), nil
}

// printableSite gives s the form that epx apply takes.
func printableSite(s *v1alpha1.Site) *v1alpha1.Site {
	s.SetGroupVersionKind(v1alpha1.GroupVersion().WithKind(v1alpha1.KindSite))
	s.ManagedFields = nil
	return s
}

func (a *app) createSite(cmd *cobra.Command, s *v1alpha1.Site, w waiting) error {
	c, namespace, err := a.kube(cmd.Context())
	if err != nil {
		return err
	}
	s.Namespace = namespace
	if err := c.Create(cmd.Context(), s, strictFields); apierrors.IsAlreadyExists(err) {
		return fmt.Errorf("the site %s already exists; change it with epx edit site %[1]s", s.Name)
	} else if err != nil {
		return err
	}
	if !w.no {
		err := a.await(cmd.Context(), w.timeout, func(ctx context.Context) (progress, error) {
			err := c.Get(ctx, kube.ObjectKeyFromObject(s), s)
			return progress{done: s.Status.ObservedGeneration >= s.Generation, text: "the operator has not seen the Site yet"}, err
		})
		if err != nil {
			return err
		}
	}
	for _, shadowed := range s.Status.Shadowed {
		fmt.Fprintf(a.notes, "Warning: the site %s governs %s, because its name sorts first.\n", printable(shadowed.By, ""), printable(shadowed.Host, ""))
	}
	warn(a.notes, overridden(cmd.Context(), c, s)...)
	warn(a.notes, notApplied(s.Status.Conditions)...)
	return a.print(cmd.OutOrStdout(), printableSite(s), func() { fmt.Fprintf(cmd.OutOrStdout(), "Created the site %s.\n", s.Name) })
}

// notApplied returns a warning if a part of the spec of a Site or a Proxy has no effect.
func notApplied(conditions []metav1.Condition) []string {
	if c := meta.FindStatusCondition(conditions, v1alpha1.ConditionApplied); c != nil && c.Status == metav1.ConditionFalse {
		return []string{c.Message}
	}
	return nil
}

func (a *app) getSitesCommand() *cobra.Command {
	return &cobra.Command{
		Use: "sites [NAME...]", Aliases: []string{"site"}, Short: "List sites with their rates and queues",
		Long: `List sites with their rates and queues, and whether each is shadowed by another.
LEARNED is a rate per exit, and WAITING has the requests that wait for their turn
and the longest wait. Both are approximate and can be 30 seconds old. epx status
shows the current values, also for hosts without a Site.`,
		ValidArgsFunction: a.complete(&v1alpha1.SiteList{}), RunE: a.getSites,
	}
}

func (a *app) getSites(cmd *cobra.Command, names []string) error {
	var all v1alpha1.SiteList
	if err := a.listVisible(cmd.Context(), &all); err != nil {
		return err
	}
	sites, err := named(a, "site", all.Items, names, func(s v1alpha1.Site) (string, string) { return s.Namespace, s.Name })
	if err != nil {
		return err
	}
	for i := range sites {
		printableSite(&sites[i])
	}
	header, row := withColumns(sites, "NAME HOSTS RULES COOLDOWN RATE PER-EXIT LEARNED WAITING STATE SHADOWED-BY AGE", a.siteRow, "MAX-TIER", maxTierCell)
	header, row = withColumns(sites, header, row, "REFUSE", refuseCell)
	header, row = withColumns(sites, header, row, "ROBOTS", robotsCell)
	return list(a, cmd.OutOrStdout(), sites, "There are no sites, so the built-in rules apply. Add one with epx create site.", header, row)
}

func maxTierCell(s v1alpha1.Site) (cells []any, set bool) {
	if s.Spec.MaxTier == nil {
		return []any{""}, false
	}
	return []any{*s.Spec.MaxTier}, true
}

func refuseCell(s v1alpha1.Site) (cells []any, set bool) {
	var kinds []string
	for _, kind := range s.Spec.Refuse {
		kinds = append(kinds, string(kind))
	}
	return []any{strings.Join(kinds, ",")}, len(kinds) > 0
}

func robotsCell(s v1alpha1.Site) (cells []any, set bool) {
	if s.Spec.Robots == nil {
		return []any{""}, false
	}
	return []any{s.Spec.Robots.UserAgent}, true
}

func (a *app) siteRow(s v1alpha1.Site) []any {
	var hosts []string
	for _, host := range s.Spec.Hosts {
		hosts = append(hosts, string(host))
	}
	cooldown := ""
	if s.Spec.Cooldown != nil {
		cooldown = duration.HumanDuration(s.Spec.Cooldown.Duration.Duration)
	}
	state := "Pending"
	if c := meta.FindStatusCondition(s.Status.Conditions, v1alpha1.ConditionReady); c != nil && c.ObservedGeneration == s.Generation {
		state = c.Reason
	}
	if c := meta.FindStatusCondition(s.Status.Conditions, v1alpha1.ConditionApplied); c != nil {
		state += "," + c.Reason
	}
	if s.Spec.Mirror {
		state += ",Mirror"
	}
	if s.Spec.Streaming {
		state += ",Streaming"
	}
	if s.Spec.Passthrough {
		state += ",Passthrough"
	}
	shadowedBy := map[string]string{}
	for _, shadowed := range s.Status.Shadowed {
		shadowedBy[shadowed.Host] = shadowed.By
	}
	age := ""
	if !s.CreationTimestamp.IsZero() { // the HTTP API does not have it
		age = duration.HumanDuration(time.Since(s.CreationTimestamp.Time))
	}
	learned, waiting := "", ""
	if p := s.Status.Pacing; p != nil {
		learned = string(p.LearnedPerExit)
		waiting = queueText(p.Waiting, float64(p.WaitSeconds))
	}
	return []any{
		a.displayName(s.Namespace, s.Name), strings.Join(hosts, ","), len(s.Spec.Rules) + len(s.Spec.Expect), cooldown,
		string(s.Spec.RateLimit.Total), string(s.Spec.RateLimit.PerExit), learned, waiting, state, pairs(shadowedBy), age,
	}
}

func findSite(ctx context.Context, c kube.Client, namespace, name string) (doomed, error) {
	var s v1alpha1.Site
	return doomed{objects: []kube.Object{&s}}, get(ctx, c, namespace, name, &s)
}
