package gcp

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"sync"
	"time"

	"google.golang.org/api/googleapi"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/calllog"
)

// lately is the maximum age of a successful VM list that Check accepts instead of making its own
// request.
const lately = 90 * time.Second

// heard records the time and latency of the last successful VM list, so that Check can reuse it.
// VMs are listed every minute, so a separate request for each check would add no information and
// would be a fifth of all API calls for 1,000 instances.
type heard struct {
	mu   sync.Mutex
	at   time.Time
	took time.Duration
}

func (h *heard) note(now time.Time, took time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.at, h.took = now, took
}

func (h *heard) forget() { h.note(time.Time{}, 0) }

func (h *heard) since(now time.Time) (took time.Duration, ok bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.took, !h.at.IsZero() && now.Sub(h.at) < lately
}

// Check lists at most one VM and one disk, unless ListByTag succeeded recently and no call has
// failed since. It returns one status, for the project. The details show the remaining quotas of
// the configured regions, which are at most ten minutes old.
func (p *Provider) Check(ctx context.Context) []provider.TargetStatus {
	ctx, cancel := context.WithTimeout(calllog.Begin(ctx, Type, p.name, "check", ""), p.window.CallTimeout)
	defer cancel()

	s := provider.TargetStatus{Target: p.config.Project, Details: map[string]string{}}
	var recent bool
	if s.Latency, recent = p.heard.since(p.window.Clock.Now()); !recent {
		began := time.Now()
		err := p.api.probe(ctx, mine(p.owner))
		s.Latency = time.Since(began)
		if err != nil {
			s.Reason, s.Message = reasonOf(ctx, err), said(err).Error()
			return []provider.TargetStatus{s}
		}
	}

	s.Ready, s.Reason = true, provider.CheckReachable
	if f := p.rule.failure.Load(); f != nil {
		s.Ready, s.Reason, s.Message = false, reasonFirewallRuleFailed, f.cause
	}
	s.Warn(provider.ClientsWarning("firewall.sourceRanges", p.config.Firewall.SourceRanges))
	s.Warn(provider.ClientsWarning("firewall.existingSourceRanges", p.config.Firewall.ExistingSourceRanges))
	s.Warn(p.config.rangesWarning())
	if warning := p.rule.deny.warning.Load(); warning != nil {
		s.Warn(*warning)
	}
	p.headroom(ctx, s.Details)
	return []provider.TargetStatus{s}
}

// probe lists at most one disk and one VM, because ListByTag needs permission for both.
func (s *service) probe(ctx context.Context, filter string) error {
	_, err := s.api.Disks.AggregatedList(s.project).Filter(filter).MaxResults(1).Fields("id").Context(ctx).Do()
	if err := done(ctx, verbList, "disks", "", err); err != nil {
		return err
	}
	_, err = s.api.Instances.AggregatedList(s.project).Filter(filter).MaxResults(1).Fields("id").Context(ctx).Do()
	return done(ctx, verbList, "instances", "", err)
}

func reasonOf(ctx context.Context, err error) string {
	if _, ok := errors.AsType[*credentialsError](err); ok {
		return provider.CheckUnauthorized
	}

	answer, answered := errors.AsType[*googleapi.Error](err)
	_, unanswered := errors.AsType[*url.Error](err)
	switch {
	case answered && answer.Code == http.StatusUnauthorized:
		return provider.CheckUnauthorized
	case answered && answer.Code == http.StatusForbidden && errors.Is(classify(err).class, provider.ErrDenied):
		return provider.CheckForbidden
	case answered:
		return provider.CheckAPIError
	case ctx.Err() != nil, errors.Is(err, context.DeadlineExceeded):
		return provider.CheckTimeout
	case unanswered:
		return provider.CheckUnreachable
	}
	return provider.CheckAPIError // The response did not come from the Compute Engine API.
}
