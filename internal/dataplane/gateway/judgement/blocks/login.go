package blocks

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/pace"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/logins"
)

// This file connects a Site with package logins.

// LoginKey returns the key of the queue for the login of r.
func (r *Request) LoginKey() Key {
	return Key{Namespace: r.Origin.Site.Namespace, Site: site.LoginKey(r.Origin.Site.Site, r.Origin.Principal, r.Login)}
}

// login returns the login of r as package logins names it.
func (r *Request) login() logins.Key { return logins.Key{Principal: r.Origin.Principal, ID: r.Login} }

// LimitsLogin reports whether the requests with that login must be passed to AdmitLogin.
func (s *Site) LimitsLogin(principal string, id uint64) bool {
	phase := s.logins.Status(logins.Key{Principal: principal, ID: id}).Phase
	return phase == logins.Stopped || phase == logins.Paced
}

// AdmitLogin returns the turn of r. If r tests whether a stopped login works again, other requests
// wait for it.
func (s *Site) AdmitLogin(r *Request, now time.Time) Turn {
	return s.logins.Admit(r.login(), len(r.Earlier) > 0, now)
}

// loginRejection returns r as package logins takes it.
func (m moment) loginRejection(r *RejectedTry) logins.Rejection {
	return logins.Rejection{
		Key:         r.login(),
		Sign:        r.Sign,
		RetryAfter:  r.RetryAfter,
		Sent:        r.Sent,
		Rate:        r.Rates.Login,
		IsFirst:     !r.wasBlamed(),
		MeansBadURL: m.knows(meansBadURL, r.Sign),
		Slowest:     m.site.history.slowest,
	}
}

// countAgainstLogin takes a rejection through an exit that works, and reports whether the login is
// stopped because of that kind of rejection.
func (m moment) countAgainstLogin(r *RejectedTry) (isStopped bool) {
	if !m.site.logins.Rejected(m.loginRejection(r), m.now) {
		return false
	}

	m.traceLogin(r.login())
	return m.site.logins.Status(r.login()).Phase == logins.Stopped
}

// servedLogin takes a normal response to a request that has a login.
func (o *observation) servedLogin(r *Request) {
	earlier := make([]logins.EarlierTry, 0, 16) // A constant capacity keeps the slice on the stack.
	for _, try := range r.Earlier {
		earlier = append(earlier, logins.EarlierTry{Sign: try.Sign, Sent: try.Sent, WasBlamed: try.BlamesRequest})
	}

	if o.site.logins.Served(r.login(), r.Sent, earlier, o.now) {
		o.traceLogin(r.login())
		o.emit(Wake{})
	}
	if pause, found := o.site.logins.TakePause(r.login(), earlier, o.now); found {
		o.learnFromLogin(r, pause)
	}
}

// learnFromLogin has the login of r paced if its pause shows a limit, and drops its rate once such
// pauses have turned out to be chance.
func (o *observation) learnFromLogin(r *Request, pause logins.Pause) {
	switch pause.Verdict {
	case pace.MayBeLimit:
		o.note(gatewayapi.Limits, pause.Sign)
		pause.Limit.Quota = o.site.history.quotaWaits.showQuota(pause.Sign)
		o.emit(LearnRate{Limit: pause.Limit, Login: r.LoginKey()})
	case pace.ShownToBeChance:
		o.traceRevocation(pause.Sign, "lower rates have only brought the login fewer pages")
		o.emit(LearnRate{Limit: revocation(o.now), Login: r.LoginKey()})
	case pace.WithinChance:
	}
}
