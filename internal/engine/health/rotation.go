package health

import (
	"context"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

const (
	// rotationTime is the minimum time for which a proxy stays available with its old credentials
	// after a change, if it still accepts them. For an External proxy it is also the maximum,
	// because the user has either changed the proxy or made a mistake. A Managed proxy keeps the
	// old credentials until the operator has updated or replaced it.
	rotationTime = 2 * time.Minute
	// rotationProbe is the longest time between two probes of a proxy during rotationTime, while
	// its new credentials have not worked yet.
	rotationProbe = 10 * time.Second
)

// probe runs the probe of j. During a rotation of credentials it tries the new and the old
// credentials concurrently, because a slow proxy needs the whole timeout for each. rotated is true
// if the new credentials work. Otherwise r is the result with the old credentials.
func (e *Engine) probe(ctx context.Context, j *task) (r Result, rotated bool) {
	t := TargetOf(j.proxy)
	t.Due = e.base.Add(j.due)
	if j.proxy.Next == nil {
		return e.probeAndConfirm(ctx, j, t), false
	}

	old := make(chan Result, 1)
	go func(t Target) { old <- e.probeAndConfirm(ctx, j, t) }(t) // capturing t would allocate for every probe
	next := t
	next.Credentials = j.proxy.Next
	r = e.probeAndConfirm(ctx, j, next)
	// Any failure falls back to the old credentials, because not every proxy rejects unknown ones
	// with 407.
	if other := <-old; !r.OK {
		return other, false
	}
	return r, true
}

func (e *Engine) probeOnce(ctx context.Context, j *task, t Target) Result {
	r := e.opts.Prober.Probe(ctx, t)
	e.opts.Meter.Charge(j.proxy, money.Traffic{Bytes: r.Bytes, Requests: r.Requests})
	return r
}

// rotate activates the new credentials of st once they have worked, or when the old ones have run
// out of time. It returns false if the result must be dropped, because the credentials have changed
// again since the probe began.
func (e *Engine) rotate(st *state, j *task, r Result, rotated bool) bool {
	next := st.proxy.Next
	switch {
	case rotated && (next == nil || j.proxy.Next.Revision != next.Revision):
		return false
	case next == nil:
	case rotated:
		// The probe has succeeded with the new credentials, so the current verdict now applies to them.
		v := st.judge.verdict
		v.Subject.CredentialRevision = next.Revision
		if !e.opts.Store.Promote(st.proxy.Key, next.Revision, v) {
			return false
		}
		st.judge.verdict = v
		if st.judge.before != nil {
			st.judge.before.Subject = v.Subject
		}
		promoted := *st.proxy
		promoted.Credentials, promoted.Next = next, nil
		st.proxy = &promoted
	case e.now()-st.rotatedAt < rotationTime:
	case r.Reason == v1alpha1.ReasonProxyAuthFailed, r.OK && st.proxy.Mode == v1alpha1.ModeExternal:
		subject := st.proxy.Subject()
		subject.CredentialRevision = next.Revision
		// The store's watch will deliver the new credentials to the engine, which treats them as a
		// new fleet.Subject without a verdict.
		e.opts.Store.Promote(st.proxy.Key, next.Revision, fleet.Verdict{Subject: subject})
	}
	return true
}

// subject returns the instance, endpoint and credential revision of the current spec. While the
// credentials are being rotated, the revision is that of the new ones.
func (st *state) subject() fleet.Subject {
	s := st.judge.verdict.Subject
	if next := st.proxy.Next; next != nil {
		s.CredentialRevision = next.Revision
	}
	return s
}

// sameNext reports whether a and b are being rotated to the same credentials.
func sameNext(a, b *fleet.Proxy) bool {
	return (a.Next == nil) == (b.Next == nil) && (a.Next == nil || a.Next.Revision == b.Next.Revision)
}
