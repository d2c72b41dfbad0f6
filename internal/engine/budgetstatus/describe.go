package budgetstatus

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/keeper"
)

// Describe returns the Budget object for spec, with its current status. The status is empty while
// the stored accounts are being loaded.
func Describe(
	spec *budget.Spec, book *budget.Book, proxies *fleet.Store, storage keeper.State, now time.Time,
) v1alpha1.Budget {
	b := objectOf(spec)
	f := Facts{Spec: spec, Coverage: CoverageOf(spec, proxies), Storage: storage, AmountsDue: true, Now: now}
	if account, loaded := book.Status(spec, now); loaded {
		f.Account = &account
		b.CreationTimestamp.Time = account.Began
	}
	if p := Decide(&b, f); p != nil {
		b.Status = p.Status
	}
	return b
}
