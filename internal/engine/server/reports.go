package server

import (
	"cmp"
	"encoding/json/jsontext"
	"errors"
	"math"
	"net/http"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/rotating"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
)

type reportBody struct {
	Result          *string        `json:"result"`
	Target          *string        `json:"target"`
	Exit            *string        `json:"exit"`
	CooldownSeconds jsontext.Value `json:"cooldownSeconds"`
}

// read decodes the request into body, which is b or embeds b, and returns the report. An empty
// target stands for leaseTarget. If leaseTarget is empty too, the request is rejected, because a
// client's unset variable must not start a cooldown for all targets.
func (b *reportBody) read(
	x *exchange, r *http.Request, body any, leaseTarget string,
) (report lease.Report, failure *apiError) {
	if _, failure = decode(r, body); failure != nil {
		return report, failure
	}
	if b.Result == nil || !lease.Result(*b.Result).Valid() {
		return report, &apiError{http.StatusBadRequest, "invalid_result", "result must be ok, rate_limited or banned"}
	}

	report = lease.Report{Principal: x.principal.Name, Shared: x.shared, Result: lease.Result(*b.Result)}
	if b.Target != nil {
		report.Target = cmp.Or(*b.Target, leaseTarget)
		if report.Target == "" {
			return report, invalid("field /target is empty, and no active lease has a target in its place; name the host, or omit the field")
		}
		if failure = target("field /target", report.Target); failure != nil {
			return report, failure
		}
	}

	if b.Exit != nil {
		if !rotating.ValidName(*b.Exit) {
			return report, invalid("field /exit must be the value of X-Egress-Exit or of a lease's field exit")
		}
		report.Exit = *b.Exit
	}

	seconds, present, failure := wholeNumber("cooldownSeconds", b.CooldownSeconds)
	if present && seconds < 1 {
		return report, invalid("field /cooldownSeconds must be at least 1")
	}

	// A cooldown that is too long is not rejected here, but shortened by the ledger. The value
	// comes from the site, and the report of the ban must not be lost because of it.
	report.Cooldown = time.Duration(min(seconds, math.MaxInt32)) * time.Second
	return report, failure
}

// targetOf returns the target of the caller's active lease with the given ID, or "".
func (s *cooldownRoutes) targetOf(x *exchange, id string) string {
	l, err := s.o.Ledger.Get(id, x.principal.Name)
	if err != nil {
		return ""
	}
	return l.Target
}

func (s *cooldownRoutes) reportLease(x *exchange, r *http.Request) {
	var body reportBody
	report, failure := body.read(x, r, &body, s.targetOf(x, r.PathValue("id")))
	if failure != nil {
		x.fail(failure)
		return
	}
	s.reportOn(x, r, r.PathValue("id"), report)
}

// reportOn applies report to the lease with the given ID.
func (s *cooldownRoutes) reportOn(x *exchange, r *http.Request, id string, report lease.Report) {
	err := s.o.Ledger.Report(r.Context(), id, report)
	if err == nil && report.Result == lease.ResultOK {
		if l, err := s.o.Ledger.Get(id, report.Principal); err == nil {
			s.o.Gateway.Working(l.Proxy.Key)
		}
	}
	x.doneOnceApplied(r, s.o.Ledger, err)
}

// reportSession handles a report about the proxy that the body names, or else about the session's
// current proxy.
func (s *cooldownRoutes) reportSession(x *exchange, r *http.Request) {
	var body struct {
		Proxy *string `json:"proxy"`
		reportBody
	}

	session := r.PathValue("id")
	report, failure := body.read(x, r, &body, s.targetOf(x, s.o.Ledger.SessionLease(x.principal.Name, session)))
	if failure != nil {
		x.fail(failure)
		return
	}
	if body.Proxy == nil {
		s.reportOn(x, r, s.o.Ledger.SessionLease(report.Principal, session), report)
		return
	}

	name, ok := parseObjectKey(*body.Proxy)
	if !ok {
		x.fail(invalid("field /proxy must be namespace/name"))
		return
	}

	current, _ := visibleProxy(s.o.Fleet, &x.principal, name)
	err := s.o.Ledger.ReportSession(r.Context(), session, name, current, report)
	if errors.Is(err, lease.ErrProxyGone) {
		x.fail(&apiError{
			http.StatusNotFound, "unknown_lease",
			"field /proxy names neither a recent proxy of this session nor an existing one",
		})
		return
	}
	x.doneOnceApplied(r, s.o.Ledger, err)
}

// reportProxy handles a report about a proxy from a client that has no lease.
func (s *cooldownRoutes) reportProxy(x *exchange, r *http.Request) {
	var body struct {
		Proxy string `json:"proxy"`
		reportBody
	}
	report, failure := body.read(x, r, &body, "")
	if failure != nil {
		x.fail(failure)
		return
	}

	p, failure := s.named(x, "field /proxy", body.Proxy)
	if failure != nil {
		x.fail(failure)
		return
	}

	if err := s.o.Ledger.ReportProxy(r.Context(), p.LeaseKey(), report); errors.Is(err, lease.ErrProxyGone) {
		x.fail(noSuchProxy())
	} else {
		x.doneOnceApplied(r, s.o.Ledger, err)
	}
}
