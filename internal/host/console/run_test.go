package console

import (
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
)

func TestCosts_AdviseTheFlagForTheBudgetOfARun(t *testing.T) {
	t.Parallel()
	x := newRig(t)
	x.open(func(o *Options) { o.Advice.Kind = diagnosis.Run })
	x.shows("/costs", "Start the next run with a flag such as --budget 2G")
}
