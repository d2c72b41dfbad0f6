package site

import (
	"errors"
	"fmt"
	"math"
	"math/big"
	"regexp"
	"strconv"
	"time"
)

// RatePattern matches the text of a rate: a count from 1 to 999999, a slash, and s, m or h with an
// optional number from 1 to 999 before it.
const RatePattern = `^([1-9][0-9]{0,5})/([1-9][0-9]{0,2})?([smh])$`

// The largest count and the largest number of units that RatePattern allows.
const maxRateCount, maxRateUnits = 999_999, 999

var (
	ratePattern = regexp.MustCompile(RatePattern)
	rateUnits   = map[string]int64{"s": 1, "m": 60, "h": 3600}

	// ErrRate is the error of ParseRate. It is meant to follow the name of a field.
	ErrRate = errors.New("must be a rate above zero, such as 20/s, 30/m, 100/h or 7/2s")
)

// Rate is a limit of Count requests in Seconds seconds. The zero value means no limit.
type Rate struct {
	Count   int64 `json:"count"`
	Seconds int64 `json:"seconds"`
}

// ParseRate reads a text that matches RatePattern.
func ParseRate(text string) (Rate, error) {
	parts := ratePattern.FindStringSubmatch(text)
	if parts == nil {
		return Rate{}, ErrRate
	}
	count, _ := strconv.ParseInt(parts[1], 10, 64)
	units, _ := strconv.ParseInt(parts[2], 10, 64)
	return Rate{Count: count, Seconds: max(units, 1) * rateUnits[parts[3]]}, nil
}

// RateOf converts requests per second to a Rate. It picks the shortest of a second, a minute and an
// hour in which the count is at least ten, or else an hour, and rounds the count. 0 gives no limit.
func RateOf(perSecond float64) Rate {
	if perSecond <= 0 {
		return Rate{}
	}
	seconds := int64(1)
	for seconds < 3600 && perSecond*float64(seconds) < 10 {
		seconds *= 60
	}
	return Rate{Count: max(int64(math.Round(perSecond*float64(seconds))), 1), Seconds: seconds}
}

// ExactRate returns the Rate that equals perSecond, unless RatePattern allows none. It prefers a
// single second, minute or hour, so 1.4 a second is 84/m, and not 7/5s.
func ExactRate(perSecond *big.Rat) (_ Rate, ok bool) {
	if perSecond.Sign() <= 0 {
		return Rate{}, false
	}

	for _, mostUnits := range []int64{1, maxRateUnits} {
		for _, unit := range []string{"s", "m", "h"} {
			perUnit := new(big.Rat).Mul(perSecond, big.NewRat(rateUnits[unit], 1))
			count, units := perUnit.Num(), perUnit.Denom()
			if count.Cmp(big.NewInt(maxRateCount)) <= 0 && units.Cmp(big.NewInt(mostUnits)) <= 0 {
				return Rate{Count: count.Int64(), Seconds: units.Int64() * rateUnits[unit]}, true
			}
		}
	}
	return Rate{}, false
}

// RateOfDelay returns the rate of one request per delay. The delay is rounded up to milliseconds,
// or to seconds if it is a minute or more.
func RateOfDelay(delay time.Duration) Rate {
	if delay >= time.Minute {
		return Rate{Count: 1, Seconds: int64(math.Ceil(delay.Seconds()))}
	}
	rate := big.NewRat(1000, max(int64((delay+time.Millisecond-1)/time.Millisecond), 1))
	return Rate{Count: rate.Num().Int64(), Seconds: rate.Denom().Int64()}
}

// ObeysRobots reports whether the Site asks for the robots.txt of its hosts to be obeyed.
func (s Site) ObeysRobots() bool { return s.Spec != nil && s.Spec.Robots != "" }

// String returns a text that ParseRate reads, or "" without a limit.
func (r Rate) String() string {
	if r.Count <= 0 {
		return ""
	}

	unit := "s"
	for _, longer := range []string{"m", "h"} {
		if r.Seconds%rateUnits[longer] == 0 {
			unit = longer
		}
	}

	if units := r.Seconds / rateUnits[unit]; units != 1 {
		return fmt.Sprintf("%d/%d%s", r.Count, units, unit)
	}
	return fmt.Sprintf("%d/%s", r.Count, unit)
}

// PerSecond returns the requests per second, or 0 without a limit.
func (r Rate) PerSecond() float64 { return float64(r.Count) / float64(max(r.Seconds, 1)) }

// Interval returns the time between two requests, or 0 without a limit.
func (r Rate) Interval() time.Duration {
	if r.Count <= 0 {
		return 0
	}
	return time.Duration(r.Seconds) * time.Second / time.Duration(r.Count)
}

// RateLimit holds the rate limits that the user has configured in a Site.
type RateLimit struct {
	Total   Rate `json:"total,omitzero"`
	PerExit Rate `json:"perExit,omitzero"`
}

// RateLimit returns the Site's configured rate limits, which are zero without a Site.
func (s Site) RateLimit() RateLimit {
	if s.Spec == nil {
		return RateLimit{}
	}
	return s.Spec.RateLimit
}
