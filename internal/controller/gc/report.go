package gc

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// Skip says why a sweep ended before it classified any instance.
type Skip string

// The reasons to skip a sweep; empty for none.
const (
	// SkipRestricted means that the operator is restricted to a namespace and
	// Options.AllowNamespaced is not set.
	SkipRestricted Skip = "restricted"
	// SkipProxies: the Proxies could not be read completely.
	SkipProxies Skip = "proxies"
	// SkipStopped: the context ended.
	SkipStopped Skip = "stopped"
)

// Report is what one sweep did.
type Report struct {
	Skipped Skip
	// Providers is sorted by name. It is empty if the sweep was skipped.
	Providers []ProviderReport
}

// Of returns the report about one provider; the zero value where there is none.
func (r Report) Of(name string) ProviderReport {
	for _, p := range r.Providers {
		if p.Name == name {
			return p
		}
	}
	return ProviderReport{}
}

// ProviderReport is what one sweep did with one provider.
type ProviderReport struct {
	Name string
	// Err is the error of the provider's list call. If it is set, the sweep skipped the provider.
	Err error
	// Verdicts counts the listed instances by verdict.
	Verdicts map[Verdict]int
	// Deleted holds the orphans whose deletion the backend accepted. It is empty in a dry run,
	// which fills Spared instead.
	Deleted []Orphan
	// Spared holds the orphans that would have been deleted if this were not a dry run.
	Spared []Orphan
	// Failed holds the orphans whose Proxy could not be reread or whose deletion failed. It also
	// holds the orphans that were skipped because their backend had already failed or the sweep ran
	// out of time.
	Failed []Orphan
	// Revived holds the suspected orphans whose Proxy turned out to exist in the final check before
	// the deletion.
	Revived []Orphan
	// Held holds the orphans whose deletion the circuit breaker blocked. Digest identifies that set
	// for approval.
	Held   []Orphan
	Digest string
}

// Orphan is an instance without a Proxy.
type Orphan struct {
	ID       string
	Identity string
	UID      string
	// Namespace and Name identify the Proxy that the instance was created for.
	Namespace string
	Name      string
	Attempt   int64
}

func orphanOf(inst provider.Instance) Orphan {
	return Orphan{
		ID: inst.ID, Identity: inst.Identity, UID: inst.Marks.UID,
		Namespace: inst.Marks.Namespace, Name: inst.Marks.Name, Attempt: inst.Marks.Attempt,
	}
}

func (o Orphan) sighting() sighting { return sighting{id: o.ID, identity: o.Identity, uid: o.UID} }

// ref returns a reference to exactly the listed instance. RequestedAt stays zero, because the Proxy
// status that recorded it is gone.
func (o Orphan) ref() provider.Ref {
	return provider.Ref{ID: o.ID, UID: o.UID, Attempt: o.Attempt, Identity: o.Identity}
}
