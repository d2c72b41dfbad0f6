package pricing

import (
	"cmp"
	"errors"
	"regexp"
	"strings"

	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
)

// Limit is what a Budget allows, and the value of a flag such as 20/day or 50G/month. The zero
// value is a flag that was not given.
type Limit struct {
	Period v1alpha1.BudgetPeriod
	// One of MaxCost and MaxBytes is set.
	MaxCost  v1alpha1.Amount
	MaxBytes v1alpha1.Size
}

var (
	periods = map[string]v1alpha1.BudgetPeriod{"day": v1alpha1.BudgetPeriodDay, "month": v1alpha1.BudgetPeriodMonth}
	// size needs a suffix, because a bare number is a cost.
	size     = regexp.MustCompile(`^([0-9]{1,6}(?:\.[0-9]{1,3})?) *([kKmMgGtT][iI]?)[bB]?$`)
	suffixes = map[string]string{"k": "k", "m": "M", "g": "G", "t": "T", "ki": "Ki", "mi": "Mi", "gi": "Gi", "ti": "Ti"}
)

// ParseSize reads a size with a suffix as people write it, such as "50 GB" or "1.5gb". In either
// case, b means bytes.
func ParseSize(text string) (_ v1alpha1.Size, ok bool) {
	parts := size.FindStringSubmatch(text)
	if parts == nil {
		return "", false
	}
	return v1alpha1.Size(parts[1] + suffixes[strings.ToLower(parts[2])]), true
}

// ParsePeriod reads day or month in any case.
func ParsePeriod(text string) (period v1alpha1.BudgetPeriod, ok bool) {
	period, ok = periods[strings.ToLower(strings.TrimSpace(text))]
	return period, ok
}

// LimitOf returns the limit of a Budget.
func LimitOf(spec *v1alpha1.BudgetSpec) Limit {
	return Limit{Period: spec.Period, MaxCost: spec.MaxCost, MaxBytes: spec.MaxBytes}
}

// ApplyTo replaces the limit of a Budget.
func (l *Limit) ApplyTo(spec *v1alpha1.BudgetSpec) {
	spec.Period = l.Period
	spec.MaxCost = l.MaxCost
	spec.MaxBytes = l.MaxBytes
}

// Bytes returns the limit on the volume, or 0 for a limit on the cost.
func (l *Limit) Bytes() int64 {
	bytes, _ := resource.ParseQuantity(string(l.MaxBytes))
	return bytes.Value()
}

// Within reports whether l is sure to allow no more than other. A cost and a volume cannot be compared.
func (l *Limit) Within(other Limit) bool {
	if (l.MaxCost == "") != (other.MaxCost == "") {
		return false
	}

	days := int64(1)
	if l.Period == v1alpha1.BudgetPeriodDay && other.Period == v1alpha1.BudgetPeriodMonth {
		days = 31
	}

	cost, _ := money.Parse(string(l.MaxCost))
	otherCost, _ := money.Parse(string(other.MaxCost))
	return int64(cost) <= int64(otherCost)/days && l.Bytes() <= other.Bytes()/days
}

// Set implements pflag.Value.
func (l *Limit) Set(text string) error {
	quantity, unit, _ := strings.Cut(text, "/")
	period, known := ParsePeriod(unit)
	if !known {
		return errors.New("must end with /day or /month, as in 20/day or 50G/month")
	}

	limit, ok := parseQuantity(quantity, period)
	if !ok {
		return errors.New("must begin with " + quantityForms)
	}
	*l = limit
	return nil
}

// SetForRun is like Set for the flag --budget of epx run, such as 5 or 2G, which has no period.
func (l *Limit) SetForRun(text string) error {
	limit, ok := parseQuantity(text, v1alpha1.BudgetPeriod(budget.Run))
	switch {
	case strings.Contains(text, "/"):
		return errors.New("must have no period, because it is for this whole run; for a day or a month, use epx create budget")
	case !ok:
		return errors.New("must be " + quantityForms)
	case !isPositive(limit.MaxCost) && limit.Bytes() == 0:
		return errors.New("must be above zero; leave it out for a run without a limit")
	}
	*l = limit
	return nil
}

const quantityForms = "a cost without currency, such as 20 or 0.5, or a size with k, M, G, T, Ki, Mi, Gi or Ti, such as 50G"

// parseQuantity reads a cost or a size.
func parseQuantity(text string, period v1alpha1.BudgetPeriod) (_ Limit, ok bool) {
	text = strings.TrimSpace(text)
	if bytes, ok := ParseSize(text); ok {
		return Limit{Period: period, MaxBytes: bytes}, true
	}

	cost, err := parseAmount(text)
	return Limit{Period: period, MaxCost: cost}, err == nil
}

// String implements pflag.Value.
func (l *Limit) String() string {
	if l.Period == "" {
		return ""
	}

	quantity := cmp.Or(string(l.MaxCost), string(l.MaxBytes))
	// A manifest can give a plain number of bytes, which would read as a cost.
	if l.MaxBytes != "" && !size.MatchString(quantity) {
		quantity += "B"
	}
	return quantity + "/" + strings.ToLower(string(l.Period))
}

// Type implements pflag.Value.
func (*Limit) Type() string { return "LIMIT" }
