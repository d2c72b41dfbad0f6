package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

const (
	// warmUp can be short, because the engine spreads the first probes over the interval. The load
	// is therefore even from the start.
	warmUp = 10 * time.Second
	// shock is the minute in which the proxies fail, as live_lateness_shock_p99_ms states.
	// steadyTime follows it, and is measured for live_lateness_p99_ms.
	shock      = time.Minute
	steadyTime = 35 * time.Second
)

// measureLateness records how late the probes of live targets begin. All probes are real and use TLS
// through a tunnel. At 333 probes a second, the three processes use about a quarter of two cores.
func measureLateness(ctx context.Context, s *site, f harness.Figures) error {
	arg, err := s.arg()
	if err != nil {
		return err
	}
	live, err := harness.StartRole(ctx, new(harness.Nothing), "live", arg)
	if err != nil {
		return err
	}

	if _, err := lateness(live, "warm-up, all live", harness.Longer(warmUp)); err != nil {
		return err
	}

	if err := s.proxy.Tell(harness.Nothing{}, new(harness.Nothing)); err != nil {
		return err
	}
	first, err := lateness(live, "shock, 30 % dead", shock)
	if err != nil {
		return err
	}
	later, err := lateness(live, "after it, 30 % dead", harness.Longer(steadyTime))
	if err != nil {
		return err
	}

	if first.DeadFailed == 0 || later.DeadFailed == 0 {
		return fmt.Errorf("nothing died: %+v, %+v", first, later)
	}
	f.Add("live_lateness_shock_p99_ms", first.P99)
	f.Add("live_lateness_p99_ms", later.P99)
	return live.End()
}

// lateness waits for d, and returns how late the probes began during that time.
func lateness(live *harness.Role, what string, d time.Duration) (w latenessReport, err error) {
	<-time.After(d)
	if err := live.Tell(harness.Nothing{}, &w); err != nil {
		return w, err
	}

	fmt.Fprintf(os.Stderr, "# lateness, %s: p50 %.1f ms, p99 %.1f ms, max %.1f ms of %d live probes (%d failed, %d overdue), %d dead, %.2f cores\n",
		what, w.P50, w.P99, w.Max, w.Live, w.LiveFailed, w.Overdue, w.DeadFailed, w.CPU.Seconds()/d.Seconds())
	if n := w.Live + w.Overdue; n < 1000 {
		err = fmt.Errorf("only %d probes of live targets were due", n)
	} else if w.LiveFailed > w.Live/100 {
		err = fmt.Errorf("%d of %d probes of live targets failed", w.LiveFailed, w.Live)
	}
	return w, err
}
