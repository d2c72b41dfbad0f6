package cli

import (
	"errors"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/authority"
)

func TestDoctor_WarnsOfACAThatIsNotValidByThisClock(t *testing.T) {
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	ca, _, err := authority.Generate(now)
	if err != nil {
		t.Fatal(err)
	}
	for years, warns := range map[int]bool{-20: true, 0: false, 20: true} {
		if err := checkCADates(string(ca), now.AddDate(years, 0, 0)); errors.As(err, &warningError{}) != warns {
			t.Errorf("%d years later: %v", years, err)
		}
	}
	if err := checkCADates("", now); err != nil {
		t.Errorf("without a CA: %v", err)
	}
}
