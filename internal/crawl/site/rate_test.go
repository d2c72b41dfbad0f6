package site

import (
	"errors"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"
)

func TestParseRate(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"20/s": 50 * time.Millisecond, "30/m": 2 * time.Second,
		"100/h": 36 * time.Second, "8/2s": 250 * time.Millisecond,
		"1/1s": time.Second, "1/999h": 999 * time.Hour, "999999/s": time.Microsecond,
	} {
		if rate, err := ParseRate(text); err != nil || rate.Interval() != want {
			t.Errorf("%q gives one request in %v (%v), want %v", text, rate.Interval(), err, want)
		}
	}

	for _, text := range []string{
		"", "0/s", "-1/s", "+1/s", "01/s", "1.5/s", "1e3/s", "20", "20/", "/s",
		"20/2", "20/0s", "20/-1s", "20/d", "20/ms", "20/S", "20/1m30s",
		" 20/s", "20/s\n", "２/s", "1000000/s", "1/1000s",
	} {
		if rate, err := ParseRate(text); !errors.Is(err, ErrRate) || rate != (Rate{}) {
			t.Errorf("%q gives %v and %v, want ErrRate", text, rate, err)
		}
	}
}

func TestRateOf(t *testing.T) {
	for perSecond, want := range map[float64]string{
		0: "", 1e-6: "1/h", 0.1: "360/h", 0.5: "30/m", 4.4: "264/m", 19.6: "20/s",
	} {
		if got := RateOf(perSecond).String(); got != want {
			t.Errorf("%g a second is %q, want %q", perSecond, got, want)
		}
	}
}

// The operator takes a rate that it cannot parse for no limit, so admission must not accept one.
func TestAdmissionUsesRatePattern(t *testing.T) {
	crd, err := os.ReadFile("../../../config/crd/crawl.example.com_sites.yaml")
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(crd), "self.matches('"+RatePattern+"')") {
		t.Error("the CRD validates rates with another pattern")
	}
}

func FuzzParseRate(f *testing.F) {
	for _, text := range []string{"20/s", "7/2s", "999999/999h", "0/s", "1/m\n"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		rate, err := ParseRate(text)
		if err != nil {
			return
		}

		count, per, _ := strings.Cut(text, "/")
		if len(per) == 1 {
			per = "1" + per
		}

		span, err := time.ParseDuration(per)
		if err != nil || count != strconv.FormatInt(rate.Count, 10) ||
			span != time.Duration(rate.Seconds)*time.Second || rate.Interval() <= 0 {
			t.Errorf("%q gives %+v, with one request in %v", text, rate, rate.Interval())
		}
		if again, err := ParseRate(rate.String()); err != nil || again != rate {
			t.Errorf("%q is printed as %q, which gives %+v and %v", text, rate, again, err)
		}
	})
}
