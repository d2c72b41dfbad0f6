// Package pricing reads the tiers, prices and limits that users give to epx.
package pricing

import (
	"cmp"
	"errors"
	"strconv"

	"github.com/spf13/pflag"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
)

// Flags are the tier and prices of some proxies, as given. epx import stores them as JSON.
type Flags struct {
	Tier       *int32          `json:"tier,omitempty"`
	PerGB      v1alpha1.Amount `json:"perGB,omitempty"`
	PerHour    v1alpha1.Amount `json:"perHour,omitempty"`
	PerRequest v1alpha1.Amount `json:"perRequest,omitempty"`
}

// Register adds --tier, --price-per-gb, --price-per-hour and --price-per-request.
func (f *Flags) Register(set *pflag.FlagSet) {
	set.Var(&textFlag{parse: SetTier(&f.Tier)}, "tier",
		"`TIER` from 0 to 9; requests use the lowest that works (default: 2 with --price-per-request, 1 with --price-per-gb, otherwise 0)")
	set.Var(&textFlag{parse: setAmount(&f.PerGB)}, "price-per-gb", "`PRICE` of 1,000,000,000 bytes, such as 4.5")
	set.Var(&textFlag{parse: setAmount(&f.PerHour)}, "price-per-hour",
		"`PRICE` of one proxy for an hour, such as 0.006")
	set.Var(&textFlag{parse: setAmount(&f.PerRequest)}, "price-per-request",
		"`PRICE` of one request, such as 0.0015; HTTPS then needs inspection")
}

// textFlag is like a flag of pflag's Func, but keeps its text, which epx serve --save stores.
type textFlag struct {
	text  string
	parse func(string) error
}

func (f *textFlag) String() string { return f.text }
func (f *textFlag) Type() string   { return "string" }

func (f *textFlag) Set(text string) error {
	f.text = text
	return f.parse(text)
}

// Or returns f with the values of earlier for the flags that were not given.
func (f Flags) Or(earlier Flags) Flags {
	return Flags{
		Tier: cmp.Or(f.Tier, earlier.Tier), PerGB: cmp.Or(f.PerGB, earlier.PerGB),
		PerHour:    cmp.Or(f.PerHour, earlier.PerHour),
		PerRequest: cmp.Or(f.PerRequest, earlier.PerRequest),
	}
}

// IsMetered reports whether traffic costs anything at a price, which can be nil.
func IsMetered(price *v1alpha1.Price) bool {
	return price != nil && (isPositive(price.PerGB) || isPositive(price.PerRequest))
}

// Metered reports whether traffic costs anything.
func (f Flags) Metered() bool { return isPositive(f.PerGB) || f.BillsRequests() }

// BillsRequests reports whether each request costs anything.
func (f Flags) BillsRequests() bool { return isPositive(f.PerRequest) }

func isPositive(text v1alpha1.Amount) bool {
	amount, err := money.Parse(string(text))
	return err == nil && amount > 0
}

// SpecTier returns the value of spec.tier.
func (f Flags) SpecTier() int32 {
	switch {
	case f.Tier != nil:
		return *f.Tier
	case f.BillsRequests():
		return 2
	case f.Metered():
		return 1
	}
	return 0
}

// SpecPrice returns the value of spec.price, which is nil without a price.
func (f Flags) SpecPrice() *v1alpha1.Price {
	if f.PerGB == "" && f.PerHour == "" && f.PerRequest == "" {
		return nil
	}
	return &v1alpha1.Price{PerGB: f.PerGB, PerHour: f.PerHour, PerRequest: f.PerRequest}
}

// SetTier returns the function of a flag that takes a tier.
func SetTier(tier **int32) func(string) error {
	return func(text string) error {
		n, err := strconv.ParseUint(text, 10, 8)
		if err != nil || n > 9 {
			return errors.New("must be a number from 0 to 9")
		}
		*tier = new(int32(n))
		return nil
	}
}

func setAmount(amount *v1alpha1.Amount) func(string) error {
	return func(text string) (err error) {
		*amount, err = parseAmount(text)
		return err
	}
}

// amountBound is the first amount that admission rejects. Package money also reads sums, which can
// be larger.
const amountBound = 1_000_000_000 * money.Unit

func parseAmount(text string) (v1alpha1.Amount, error) {
	amount, err := money.Parse(text)
	if err != nil {
		return "", err
	}
	if amount >= amountBound {
		return "", errors.New("must have at most nine digits before the point")
	}
	return v1alpha1.Amount(amount.String()), nil
}
