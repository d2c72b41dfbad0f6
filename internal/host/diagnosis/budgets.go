package diagnosis

import (
	"math/big"

	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
)

// Spending returns what b has spent and its limit, both in bytes or both as a money.Amount. Admission has
// checked the limit, and a status without a cost means 0.
func Spending(b *v1alpha1.Budget) (spent, limit int64) {
	if b.Spec.MaxBytes != "" {
		bytes, _ := resource.ParseQuantity(string(b.Spec.MaxBytes))
		return b.Status.SpentBytes, bytes.Value()
	}
	cost, _ := money.Parse(b.Status.SpentCost)
	maxCost, _ := money.Parse(string(b.Spec.MaxCost))
	return int64(cost), int64(maxCost)
}

// SpentShare returns the share of its limit that b has spent. It rounds down, so that only a spent Budget
// shows 100% or more.
func SpentShare(b *v1alpha1.Budget) string {
	spent, limit := Spending(b)
	if limit == 0 {
		return "100%"
	}
	n := new(big.Int).Mul(big.NewInt(spent), big.NewInt(100))
	return n.Quo(n, big.NewInt(limit)).String() + "%"
}
