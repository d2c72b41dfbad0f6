package blocks

import (
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/rules"
)

// RejectedTry is the record that Site.Judge keeps of one Rejection. Only this package changes it.
// Callers read its Diagnosis, and pass it back in Request.Earlier, ServedElsewhere and GaveUp.
type RejectedTry struct {
	Rejection
	// Diagnosis is set either at once or when a control request has ended. The effect Wake follows.
	Diagnosis

	// episode is nil if the rejection has not counted against the exit.
	episode *episode
	// explainedLater says that a later exit of the request was confirmed as the cause of the same
	// kind of rejection. This try's exit is then a likelier cause than the URL too.
	explainedLater bool
	// frequency is how often the site was rejecting working URLs at the time of the verdict.
	frequency rules.Frequency
	// link is zero unless the request is for a signed link.
	link rules.LinkTests
}

// Settled returns the record of a rejection whose cause the caller knows already. The rejection is no
// evidence for any Site.
func Settled(r Rejection, d Diagnosis) *RejectedTry { return &RejectedTry{Rejection: r, Diagnosis: d} }

// IsExplained reports whether the exit has been shown to be the cause of r, or r has not got as far
// as the site.
func (r *RejectedTry) IsExplained() bool {
	wasBannedMeanwhile := r.Verdict == ExitRefused && r.episode == nil
	isProven := !r.BlamesRequest && r.episode.isProven()
	return isProven || wasBannedMeanwhile || r.Sign == site.NoConnection
}

// wasBlamed reports whether an exit that works has rejected the request before.
func (r *Request) wasBlamed() bool {
	return slices.ContainsFunc(r.Earlier, func(earlier *RejectedTry) bool { return earlier.BlamesRequest })
}

// doubts counts the earlier rejections of the request that are doubtful. longEnds counts the doubtful
// rejections that have paused their exit for long.
func (r *RejectedTry) doubts() (all, longEnds int) {
	for _, earlier := range r.Earlier {
		if earlier.doubtful() {
			all++
			if earlier.RetryAfter >= model.LongEnd {
				longEnds++
			}
		}
	}
	return all, longEnds
}

// doubtful reports whether r was judged without a control request, and its URL may still be the
// cause of the rejection.
func (r *RejectedTry) doubtful() bool {
	if !r.isProvisional() {
		return false
	}
	if r.episode == nil {
		return true
	}

	exitNeverWorked := r.episode.unserved && !r.Sign.HasRetryAfter
	return r.episode.proven == 0 && !exitNeverWorked
}

// mayBeURL reports whether the exit has been cleared of r, or has not been shown to be its cause.
func (r *RejectedTry) mayBeURL() bool { return r.BlamesRequest || r.doubtful() }

// isSuspect reports whether the URL of r is a likelier cause than the exit, because the request was
// rejected in the same way before.
func (r *RejectedTry) isSuspect() bool {
	return slices.ContainsFunc(r.Earlier, func(earlier *RejectedTry) bool {
		return earlier.Sign == r.Sign && earlier.mayBeURL()
	})
}

// repeatedDoubts counts the doubtful tries that were repeated through the same working exit, with
// no page in between. They add no evidence against the URL: a limit may have rejected them all, and
// have let the control request after them pass.
func (r *RejectedTry) repeatedDoubts() (n int) {
	next := r
	for _, earlier := range slices.Backward(r.Earlier) {
		if ep := earlier.episode; ep != nil && ep == next.episode && !ep.unserved && earlier.doubtful() {
			n++
		}
		next = earlier
	}
	return n
}

// isProvisional reports whether r has got its verdict without a control request, and no later
// control request has explained r.
func (r *RejectedTry) isProvisional() bool { return r.Verdict.IsProvisional() && !r.explainedLater }

// countTries counts r and the earlier tries of its request that prove little. strikes is as in
// Diagnosis.
func (r *RejectedTry) countTries() (tries rules.Tries, strikes int) {
	tries.Repeats = r.repeatedDoubts()
	tries.ByFrequency[r.frequency]++

	for _, earlier := range r.Earlier {
		isStrike := earlier.doubtful() && !earlier.Sign.HasRetryAfter
		if isStrike {
			strikes++
		}
		if isStrike || earlier.Verdict.LeavesURLInDoubt() {
			tries.ByFrequency[max(earlier.frequency, r.frequency)]++
		}
	}
	return tries, strikes
}
