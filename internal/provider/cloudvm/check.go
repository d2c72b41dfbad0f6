package cloudvm

import (
	"context"
	"net/http"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/calllog"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/message"
)

// Check implements provider.Checker with at most one request.
func (p *Provider) Check(ctx context.Context) []provider.TargetStatus {
	ctx, cancel := context.WithTimeout(calllog.Begin(ctx, p.driver.spec.Type, p.name, "check", ""), p.timeout)
	defer cancel()

	s := p.probe(ctx)
	if warning := p.driver.warning.Load(); warning != nil {
		s.Warn(*warning)
	}
	s.Warn(p.driver.spec.Firewall.warning())
	if w, ok := p.driver.Cloud.(Warner); ok {
		s.Warn(w.Warning())
	}

	s.Message = message.Clean(s.Message)
	return []provider.TargetStatus{s}
}

type probeResult struct {
	status provider.TargetStatus
	cutOff bool
}

// probe checks the cloud with one request. If health checks have used up their share of the rate
// limit, it returns the previous result instead, unless another request has since shown that access
// to the cloud was lost or restored.
func (p *Provider) probe(ctx context.Context) provider.TargetStatus {
	api := p.driver.spec.API
	ctx, wait := p.driver.rations.admit(ctx, routineCheck)
	if last := p.lastProbe.Load(); wait > 0 && last != nil && last.cutOff == api.cutOff.Load() {
		return last.status
	}

	began := time.Now()
	err := p.driver.Probe(ctx)
	s := provider.TargetStatus{
		Target:  p.driver.spec.Target,
		Ready:   err == nil,
		Reason:  checkReason(ctx, err),
		Latency: time.Since(began),
	}
	if err != nil {
		s.Message = provider.Cause(err)
	}

	p.lastProbe.Store(&probeResult{s, api.cutOff.Load()})
	return s
}

func checkReason(ctx context.Context, err error) string {
	denied := provider.Class(err) == provider.ErrDenied
	switch {
	case err == nil:
		return provider.CheckReachable
	case denied && Response(err).Status == http.StatusForbidden:
		return provider.CheckForbidden
	case denied:
		return provider.CheckUnauthorized
	case ctx.Err() != nil:
		return provider.CheckTimeout
	case provider.Reason(err) == provider.ReasonUnreachable:
		return provider.CheckUnreachable
	}
	return provider.CheckAPIError
}
