package site

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/report"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
)

// GetOptions are the inputs of epx get sites.
type GetOptions struct {
	*factory.Factory
	names []string
}

// NewGet returns the command epx get sites.
func NewGet(f *factory.Factory) *cobra.Command {
	o := &GetOptions{Factory: f}
	return &cobra.Command{
		Use: "sites [NAME...]", Aliases: []string{"site"}, Short: "List sites with their rates and queues",
		Long: `List sites with their rates and queues, and whether each is shadowed by another.
LEARNED is a rate per exit, and WAITING has the requests that wait for their turn
and the longest wait. Both are approximate and can be 30 seconds old. epx status
shows the current values, also for hosts without a Site.`,
		ValidArgsFunction: f.CompleteNames(&v1alpha1.SiteList{}),
		RunE: func(cmd *cobra.Command, args []string) error {
			o.names = args
			return runGet(cmd.Context(), o)
		},
	}
}

func runGet(ctx context.Context, o *GetOptions) error {
	var all v1alpha1.SiteList
	if err := o.Installation.Objects().List(ctx, &all); err != nil {
		return err
	}

	sites, err := factory.Named(o.Installation, "site", all.Items, o.names, func(s v1alpha1.Site) (string, string) {
		return s.Namespace, s.Name
	})
	if err != nil {
		return err
	}

	for i := range sites {
		printableSite(&sites[i])
	}
	header, row := output.WithColumns(sites,
		"NAME HOSTS RULES COOLDOWN RATE PER-EXIT LEARNED WAITING STATE SHADOWED-BY AGE",
		o.siteRow, "MAX-TIER", maxTierCell)
	header, row = output.WithColumns(sites, header, row, "REFUSE", refuseCell)
	header, row = output.WithColumns(sites, header, row, "ROBOTS", robotsCell)
	return output.List(o.Streams, sites,
		"There are no sites, so the built-in rules apply. "+o.Installation.Objects().HowToAdd(ctx, "site"),
		header, row)
}

func hostsCell(spec *v1alpha1.SiteSpec) string {
	if h := spec.HostsWithHeader; h != nil {
		return "header=" + strings.TrimSuffix(h.Name+":"+h.Contains, ":")
	}
	var hosts []string
	for _, host := range spec.Hosts {
		hosts = append(hosts, string(host))
	}
	return strings.Join(hosts, ",")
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

func (o *GetOptions) siteRow(s v1alpha1.Site) []any {
	cooldown := ""
	if s.Spec.Cooldown != nil {
		cooldown = duration.HumanDuration(s.Spec.Cooldown.Duration.Duration)
	}

	state := "Pending"
	if c := meta.FindStatusCondition(s.Status.Conditions, v1alpha1.ConditionReady); c != nil &&
		c.ObservedGeneration == s.Generation {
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
	if s.Spec.Learning == v1alpha1.LearningDisabled {
		state += ",NoLearning"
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
		learned = diagnosis.PerSecond(string(p.LearnedPerExit))
		waiting = report.QueueText(p.Waiting, float64(p.WaitSeconds))
	}

	return []any{
		o.Installation.DisplayName(s.Namespace, s.Name), hostsCell(&s.Spec),
		len(s.Spec.Rules) + len(s.Spec.Expect), cooldown,
		string(s.Spec.RateLimit.Total), string(s.Spec.RateLimit.PerExit), learned,
		waiting, state, output.Pairs(shadowedBy), age,
	}
}
