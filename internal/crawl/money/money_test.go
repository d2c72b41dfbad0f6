package money_test

import (
	"math"
	"math/big"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
)

func TestParse(t *testing.T) {
	for text, want := range map[string]string{
		"4": "4", "0.006": "0.006", "20.50": "20.5", "100": "100", "0": "0",
		"0.000000001": "0.000000001", "007": "7", "9223372036.854775807": "9223372036.854775807",
		"": "", "-1": "", "1e3": "", "$4": "", "4,5": "", ".5": "", "5.": "",
		"0.0000000001": "", "9223372037": "", "4\n": "", "٤": "",
	} {
		if got, err := money.Parse(text); (err == nil) != (want != "") || err == nil && got.String() != want {
			t.Errorf("%q: got %v and %v, want %q", text, got, err, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("12.034")
	f.Fuzz(func(t *testing.T, text string) {
		a, err := money.Parse(text)
		if err != nil {
			return
		}
		exact, _ := new(big.Rat).SetString(text)
		if again, _ := money.Parse(a.String()); again != a || exact.Cmp(big.NewRat(int64(a), int64(money.Unit))) != 0 {
			t.Errorf("%q was read as %v", text, a)
		}
	})
}

func TestTill_SmallCostsAddUpToTheCostOfTheWhole(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		price := rapid.Int64Range(0, 1e15).Draw(t, "price")
		var till money.Till
		var sum money.Amount
		var total int64
		for _, n := range rapid.SliceOfN(rapid.Int64Range(0, 1e10), 1, 50).Draw(t, "bytes") {
			sum += till.Bytes(n, money.Amount(price))
			total += n
		}

		want := new(big.Int).Mul(big.NewInt(price), big.NewInt(total))
		if want.Div(want, big.NewInt(1e9)); int64(sum) != want.Int64() {
			t.Fatalf("got %d, want %d", sum, want)
		}
	})
}

func TestTill_AnHourOfSecondsCostsTheHourlyPrice(t *testing.T) {
	price, _ := money.Parse("0.007")
	var till money.Till
	var sum money.Amount
	for range 3600 {
		sum += till.Time(time.Second, price)
	}

	if sum != price {
		t.Errorf("got %v, want %v", sum, price)
	}
}

func TestAnOverflowGivesTheLargestAmount(t *testing.T) {
	huge := new(money.Till).Bytes(math.MaxInt64, math.MaxInt64)
	if huge != math.MaxInt64 || huge.Plus(huge) != huge {
		t.Errorf("got %v and %v", huge, huge.Plus(huge))
	}
}

func TestBrief_KeepsFewDigitsAndNeverLooksFreeOrLarger(t *testing.T) {
	for exact, want := range map[string]string{
		"0": "0", "0.000000001": "0.000000001", "0.000012345": "0.000012",
		"0.004737856": "0.0047", "0.999999": "0.9999", "1.009": "1", "12.349": "12.34",
	} {
		amount, err := money.Parse(exact)
		if got := amount.Brief(); err != nil || got != want {
			t.Errorf("%s: got %s and %v, want %s", exact, got, err, want)
		}
	}
}
