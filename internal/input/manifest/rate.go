package manifest

import (
	"cmp"
	"errors"
	"math/big"
	"regexp"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// typedNumber matches a number such as 10, 1.4 or .5.
const typedNumber = `(\d{1,20}|\d{0,20}\.\d{1,20})`

// typedRate matches a rate as people write it, such as "10 / s", "1.4/s" or "7/2 Seconds". A lone M
// is left out, because it may mean a month.
var typedRate = regexp.MustCompile(`^\s*` + typedNumber + `\s*/\s*` + typedNumber +
	`?\s*(m|(?i:s(?:ec|econds?)?|m(?:in|inutes?)|h(?:ours?)?))\s*$`)

var (
	errNoRate      = errors.New("must be a rate above zero, such as 20/s, 0.5/s, 30/m, 100/h or 7/2s")
	errInexactRate = errors.New("must equal at most 999999 requests in at most 999 seconds, minutes or hours; use fewer digits")
)

// ParseRate reads a rate as people write it, and returns exactly that rate in the form that the API
// takes, which has only whole numbers. Its errors are meant to follow the name of a flag.
func ParseRate(text string) (v1alpha1.Rate, error) {
	parts := typedRate.FindStringSubmatch(text)
	if parts == nil {
		return "", errNoRate
	}

	count, units := parts[1], parts[2]
	unit := strings.ToLower(parts[3][:1])
	asTyped := count + "/" + units + unit
	if _, err := site.ParseRate(asTyped); err == nil {
		return v1alpha1.Rate(asTyped), nil
	}

	requests, _ := new(big.Rat).SetString(count)
	seconds, _ := new(big.Rat).SetString(cmp.Or(units, "1"))
	onePerUnit, err := site.ParseRate("1/" + unit)
	if err != nil || requests.Sign() == 0 || seconds.Sign() == 0 {
		return "", errNoRate
	}

	seconds.Mul(seconds, big.NewRat(onePerUnit.Seconds, 1))
	rate, ok := site.ExactRate(requests.Quo(requests, seconds))
	if !ok {
		return "", errInexactRate
	}
	return v1alpha1.Rate(rate.String()), nil
}

// SetRate returns the function of a flag that takes a rate.
func SetRate(rate *v1alpha1.Rate) func(string) error {
	return func(text string) (err error) {
		*rate, err = ParseRate(text)
		return err
	}
}
