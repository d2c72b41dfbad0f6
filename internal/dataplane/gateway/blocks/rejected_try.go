package blocks

import "github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"

// RejectedTry is the record that Site.Judge keeps of one Rejection. Only this package changes it. Callers read its Diagnosis,
// and pass it back in Request.Earlier, ServedElsewhere and GaveUp.
type RejectedTry struct {
	Rejection
	// Diagnosis is set either at once or when a control request has ended. The effect Wake follows.
	Diagnosis

	// episode is nil if the rejection has not counted against the exit.
	episode *episode
	// blamed says that the exit works, so that the URL, the credentials or chance was the cause.
	blamed    bool
	frequency frequency
}

// Settled returns the case of a rejection whose cause the caller knows already. It is no evidence for any Site.
func Settled(r Rejection, j Diagnosis) *RejectedTry { return &RejectedTry{Rejection: r, Diagnosis: j} }

// IsExplained reports whether the exit has been shown to be the cause of r, or r has not got as far as the site.
func (r *RejectedTry) IsExplained() bool {
	wasBannedMeanwhile := r.Verdict == ExitRefused && r.episode == nil
	isProven := !r.blamed && r.episode.isProven()
	return isProven || wasBannedMeanwhile || r.Sign == site.NoConnection
}
