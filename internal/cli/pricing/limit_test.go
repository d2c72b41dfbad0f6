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
		"20/day":     {Period: day, MaxCost: "20"},
		"0.50/Month": {Period: month, MaxCost: "0.5"},
		"0/day":      {Period: day, MaxCost: "0"},
		"50G/month":  {Period: month, MaxBytes: "50G"},
		"1.5TB/day":  {Period: day, MaxBytes: "1.5T"},
		"512MiB/day": {Period: day, MaxBytes: "512Mi"},
	} {
		var got Limit
		if err := got.Set(text); err != nil || got != want {
			t.Errorf("%s: got %+v (%v), want %+v", text, got, err, want)
		}
	}
}

func TestLimit_SaysWhichPartIsWrong(t *testing.T) {
	for want, texts := range map[string][]string{
		"must end with":   {"", "20", "20/", "20/week", "20/day/day"},
		"must begin with": {"/day", "$20/day", "-1/day", "1,5/day", "1e3/day", "50g/day", "50m/day", "50B/day", "1000000000/day", "1000000G/day"},
	} {
		for _, text := range texts {
			if err := new(Limit).Set(text); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%q: got %v, want %q", text, err, want)
			}
		}
	}
}

func FuzzLimit(f *testing.F) {
	for _, seed := range []string{"20/day", "0.000000001/month", "999999.999TiB/day", "50G/month", "20", "0000000001/day"} {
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
