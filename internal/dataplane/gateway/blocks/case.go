package blocks

import "github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"

// Case is the record that Site.Judge keeps of one Rejection. Only this package changes it. Callers read its Judgement,
// and pass it back in Request.Earlier, ServedElsewhere and GivenBack.
type Case struct {
	Rejection
	// Judgement is set either at once or when a control request has ended. The effect Wake follows.
	Judgement

	// incident is nil if the rejection has not counted against the exit.
	incident *incident
	// blamed says that the exit works, so that the URL, the credentials or chance was the cause.
	blamed    bool
	frequency frequency
}

// Settled returns the case of a rejection whose cause the caller knows already. It is no evidence for any Site.
func Settled(r Rejection, j Judgement) *Case { return &Case{Rejection: r, Judgement: j} }

// IsExplained reports whether the exit has been shown to be the cause of r, or r has not got as far as the site.
func (r *Case) IsExplained() bool {
	wasBannedMeanwhile := r.Verdict == ExitRefused && r.incident == nil
	isProven := !r.blamed && r.incident.isProven()
	return isProven || wasBannedMeanwhile || r.Sign == site.NoConnection
}
