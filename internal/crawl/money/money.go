// Package money does exact decimal arithmetic for prices and costs. All amounts are in one
// currency, which the user chooses.
package money

import (
	"errors"
	"fmt"
	"math"
	"math/bits"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// Amount is a sum of money in billionths, and is never negative. In JSON it is a decimal string.
type Amount int64

// Unit is the amount 1.
const Unit Amount = 1_000_000_000

// gigabyte is the decimal gigabyte, which is the unit that vendors bill.
const gigabyte = 1_000_000_000

var (
	decimal      = regexp.MustCompile(`^([0-9]{1,10})(?:\.([0-9]{1,9}))?$`)
	errMalformed = errors.New("must be a decimal number without sign or currency, such as 4 or 0.006, with at most nine digits on each side of the point")
)

// Parse reads a decimal number. Its error completes a sentence that begins with the name of the field.
func Parse(text string) (Amount, error) {
	parts := decimal.FindStringSubmatch(text)
	if parts == nil {
		return 0, errMalformed
	}

	billionths, err := strconv.ParseInt(parts[1]+(parts[2] + "000000000")[:9], 10, 64)
	if err != nil {
		return 0, errMalformed
	}
	return Amount(billionths), nil
}

// String returns the amount as a decimal number without trailing zeros.
func (a Amount) String() string {
	return strings.TrimSuffix(strings.TrimRight(fmt.Sprintf("%d.%09d", a/Unit, a%Unit), "0"), ".")
}

// Brief is a shorter form of String for messages. It keeps two decimals for amounts of 1 or more
// and four for smaller amounts, but always at least two significant digits. It rounds down, so that
// a spent amount does not seem to have reached a limit.
func (a Amount) Brief() string {
	step := Unit / 10_000
	if a >= Unit {
		step = Unit / 100
	}
	for step > 1 && a < 10*step {
		step /= 10
	}
	return (a - a%step).String()
}

// MarshalText implements encoding.TextMarshaler.
func (a Amount) MarshalText() ([]byte, error) { return []byte(a.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (a *Amount) UnmarshalText(text []byte) (err error) {
	*a, err = Parse(string(text))
	return err
}

// Plus returns a + b, or the largest amount if that overflows.
func (a Amount) Plus(b Amount) Amount { return a + min(b, math.MaxInt64-a) }

// Price is what a proxy costs.
type Price struct {
	PerGB      Amount
	PerHour    Amount
	PerRequest Amount
}

// IsMetered reports whether traffic costs anything.
func (p Price) IsMetered() bool { return p.PerGB > 0 || p.PerRequest > 0 }

// Till converts quantities to costs. It carries any remainder below a billionth over to the next
// call, so that many small costs add up to the cost of the whole. Use each Till for only one kind
// of quantity, such as bytes or time. The zero value is ready for use.
type Till struct{ remainder uint64 }

// Bytes returns the cost of n bytes.
func (t *Till) Bytes(n int64, perGB Amount) Amount { return t.Share(perGB, n, gigabyte) }

// Traffic holds the quantities that a vendor can bill.
type Traffic struct {
	Bytes    int64
	Requests int64
}

// Traffic returns the cost of the bytes and the requests. It uses t's remainder for the bytes, so t
// must be a Till for bytes.
func (t *Till) Traffic(used Traffic, p Price) Amount {
	return t.Bytes(used.Bytes, p.PerGB).Plus(new(Till).Share(p.PerRequest, used.Requests, 1))
}

// Time returns the cost of d.
func (t *Till) Time(d time.Duration, perHour Amount) Amount {
	return t.Share(perHour, int64(d), int64(time.Hour))
}

// Share returns a × part / whole, or the largest amount if that overflows. The shares of all parts
// of a whole add up to a.
func (t *Till) Share(a Amount, part, whole int64) Amount {
	if a <= 0 || part <= 0 || whole <= 0 {
		return 0
	}

	high, low := bits.Mul64(uint64(a), uint64(part))
	low, carry := bits.Add64(low, t.remainder, 0)
	if high+carry >= uint64(whole) {
		return math.MaxInt64
	}

	quotient, remainder := bits.Div64(high+carry, low, uint64(whole))
	t.remainder = remainder
	return Amount(min(quotient, math.MaxInt64))
}
