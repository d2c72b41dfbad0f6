package budgetstatus

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
)

// Resume passes the spending in the status of b to book, as budget.Book.Resume describes.
func Resume(book *budget.Book, b *v1alpha1.Budget, now time.Time) {
	if b.Status.PeriodStart == nil {
		return
	}

	cost, _ := money.Parse(b.Status.SpentCost) // Decide has written it, or it is empty.
	book.Resume(string(b.UID), b.Status.PeriodStart.Time, budget.Spend{Bytes: b.Status.SpentBytes, Cost: cost}, now)
}
