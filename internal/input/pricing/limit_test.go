package pricing

import (
	"regexp"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

func TestLimit_ReadsCostsAndSizes(t *testing.T) {
	const day, month = v1alpha1.BudgetPeriodDay, v1alpha1.BudgetPeriodMonth
	for text, want := range map[string]Limit{
		"20/day":      {Period: day, MaxCost: "20"},
		"0.50/Month":  {Period: month, MaxCost: "0.5"},
		"0/day":       {Period: day, MaxCost: "0"},
		"50G/month":   {Period: month, MaxBytes: "50G"},
		"1.5TB/day":   {Period: day, MaxBytes: "1.5T"},
		"512MiB/day":  {Period: day, MaxBytes: "512Mi"},
		"1.5gb/Day":   {Period: day, MaxBytes: "1.5G"},
		"50m/day":     {Period: day, MaxBytes: "50M"},
		"500KB/day":   {Period: day, MaxBytes: "500k"},
		"2 gib/DAY":   {Period: day, MaxBytes: "2Gi"},
		"20 / day":    {Period: day, MaxCost: "20"},
		"50 GB/month": {Period: month, MaxBytes: "50G"},
	} {
		var got Limit
		if err := got.Set(text); err != nil || got != want {
			t.Errorf("%s: got %+v (%v), want %+v", text, got, err, want)
		}
	}
}

func TestLimit_SaysWhichPartIsWrong(t *testing.T) {
	for want, texts := range map[string][]string{
		"must end with": {"", "20", "20/", "20/week", "20/day/day"},
		"must begin with": {
			"/day", "$20/day", "-1/day", "1,5/day", "1e3/day", "50gbit/day",
			"50i/day", "50B/day", "1000000000/day", "1000000G/day", "1 000/day",
		},
	} {
		for _, text := range texts {
			if err := new(Limit).Set(text); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%q: got %v, want %q", text, err, want)
			}
		}
	}
}

func TestLimit_ForARunIsAPositiveCostOrSizeWithoutAPeriod(t *testing.T) {
	for text, want := range map[string]string{
		"5": "5/run", "0.010": "0.01/run", "2G": "2G/run", "2g": "2G/run", "2GB": "2G/run",
		"5M": "5M/run", "5m": "5M/run", "1.5 GiB": "1.5Gi/run",
		"0": "above zero", "0.0": "above zero", "0G": "above zero",
		"": "must be a cost", "-1": "must be a cost", "-2G": "must be a cost", "$5": "must be a cost",
		"5B": "must be a cost", "2Gbit": "must be a cost", "0.0000000001": "must be a cost",
		"5/day": "epx create budget", "5/run": "epx create budget",
	} {
		var limit Limit
		if err := limit.SetForRun(text); limit.String() != want && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%q gives %q and %v, want %q", text, &limit, err, want)
		}
	}
}

func TestLimit_Within(t *testing.T) {
	for pair, want := range map[[2]string]bool{
		{"5/day", "20/day"}: true, {"5/day", "5/day"}: true, {"20/day", "5/day"}: false,
		{"5/month", "5/day"}: true, {"5/day", "100/month"}: false, {"1/day", "31/month"}: true,
		{"1G/day", "1Gi/day"}: true, {"1Gi/day", "1G/day"}: false,
		{"1/day", "1T/day"}: false, {"1k/day", "9/day"}: false,
	} {
		var limit, other Limit
		if limit.Set(pair[0]) != nil || other.Set(pair[1]) != nil || limit.Within(other) != want {
			t.Errorf("%s within %s: want %t", pair[0], pair[1], want)
		}
	}
}

func FuzzLimit(f *testing.F) {
	for _, seed := range []string{
		"20/day", "0.000000001/month", "999999.999TiB/day", "50G/month", "20", "0000000001/day",
	} {
		f.Add(seed)
	}

	admitted := regexp.MustCompile(`^[0-9]{1,9}([.][0-9]{1,9})?$`)
	f.Fuzz(func(t *testing.T, text string) {
		var limit, again Limit
		if err := limit.Set(text); err != nil {
			if limit != (Limit{}) {
				t.Fatalf("a rejected text has left %+v", limit)
			}
			return
		}
		if err := again.Set(limit.String()); err != nil || again != limit {
			t.Fatalf("%+v is read back as %+v (%v)", limit, again, err)
		}

		size, err := resource.ParseQuantity(string(limit.MaxBytes))
		if isSize := err == nil && size.Value() >= 0; isSize == admitted.MatchString(string(limit.MaxCost)) {
			t.Fatalf("%+v must have either a valid cost or a valid size", limit)
		}
	})
}
