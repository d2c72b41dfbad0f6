package manifest

import (
	"errors"
	"fmt"
	"math/big"
	"math/rand/v2"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

func TestParseRate_GivesTheStoredForm(t *testing.T) {
	for text, want := range map[string]string{
		"20/s": "20/s", "60/m": "60/m", "8/2s": "8/2s", "7 / 2 Seconds": "7/2s",
		"0.5/s": "30/m", ".5/s": "30/m", "1.4/s": "84/m", "2.0/s": "2/s", "1.5/min": "90/h",
		"0.087/s": "261/50m", "0.5/h": "1/2h", "1/2.5s": "24/m", "1/1000s": "3/50m",
	} {
		if got, err := ParseRate(text); err != nil || string(got) != want {
			t.Errorf("%q gives %q (%v), want %q", text, got, err, want)
		}
	}
}

func TestParseRate_SaysWhatIsWrong(t *testing.T) {
	for want, texts := range map[error][]string{
		errNoRate: {
			"", "5", "0/s", "0.0/s", "-1/s", "-0.5/s", "1/0s", "1/0.0s", "1,5/s", "1./s", "./s", "1e3/s",
			"0x10/s", "1/M", "1/d", "1/ms", "1/ſ",
		},
		errInexactRate: {"0.3333333/s", "1000000/s", "1/1000h"},
	} {
		for _, text := range texts {
			if got, err := ParseRate(text); !errors.Is(err, want) {
				t.Errorf("%q gives %q and %v, want %v", text, got, err, want)
			}
		}
	}
}

func TestParseRate_IsExactAndAcceptsShortDecimals(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 20_000 {
		unit := []string{"s", "m", "h"}[random.IntN(3)]
		decimals := random.IntN(7)
		digits := 1 + random.Int64N(powerOfTen(1+random.IntN(7)))
		typed := big.NewRat(digits, powerOfTen(decimals))
		text := typed.FloatString(decimals) + "/" + unit

		stored, err := ParseRate(text)
		if err != nil {
			if isShort := decimals <= 2 && digits < 1_000_000; isShort || !errors.Is(err, errInexactRate) {
				t.Fatalf("%q is rejected: %v", text, err)
			}
			continue
		}

		rate, err := site.ParseRate(string(stored))
		perUnit := big.NewRat(rate.Count*map[string]int64{"s": 1, "m": 60, "h": 3600}[unit], max(rate.Seconds, 1))
		if err != nil || perUnit.Cmp(typed) != 0 {
			t.Fatalf("%q is stored as %q (%v)", text, stored, err)
		}
	}
}

func powerOfTen(exponent int) int64 {
	power := int64(1)
	for range exponent {
		power *= 10
	}
	return power
}

func FuzzParseRate(f *testing.F) {
	for _, text := range []string{"20/s", "1.4/s", ".5 / 2.5 Hours", "0/s", fmt.Sprintf("0.%020d/m", 1)} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		stored, err := ParseRate(text)
		if err != nil {
			return
		}

		if _, err := site.ParseRate(string(stored)); err != nil {
			t.Errorf("%q gives %q, which the API rejects", text, stored)
		}
		if again, err := ParseRate(string(stored)); err != nil || again != stored {
			t.Errorf("%q gives %q, which is read back as %q (%v)", text, stored, again, err)
		}
	})
}
