// Command sessions runs scripted logins and Chromium through flaky proxies with epx run, and
// compares that with a peer that has one proxy for each session and no gateway. It prints each
// figure as "bench <name> <value>" and exits with 1 if a bound is missed. It needs Linux and
// Chromium.
//
// Both sides have the same client, which retries a failure once and then starts a new session. Each
// side gets its own site and proxies from the same seed, and they run at the same time, so that
// both run under the same CPU load. The seed fixes the exits and each exit's sequence of faults,
// but not which session gets an exit.
//
// Both sides are recorded, so that they do equal work, and package audit checks the one through the
// gateway.
//
// # The workload
//
// The proxies are the profiles shared, residential and poor of package flakyproxy. The last two are
// endpoints, which are declared as vendors with IDs. The peer gives each session one living proxy
// or one ID. The site refuses a cookie from another address with 403, and bans an address after
// eight documents.
//
//   - 24 scripts make 120 logins, once with inspect and once with a new tunnel for each page. Each
//     login has its own session, and lasts if its eight pages arrive.
//   - Chromium loads 60 pages of 40 files on five hosts with mirror. It uses three contexts, or ten
//     on the poor endpoint, and each has a session. A load is whole if all files arrive within 30
//     seconds at the first try. The time of a load includes up to three repetitions.
//
// The client starts a new session at once after a 403, and in the browser also after its session
// has moved to another exit. Bytes and connections are counted at the proxies, without health
// checks. On the poor endpoint, the browser's loads need more than twice as many connections with
// the gateway as without it.
package main

import (
	"context"
	"errors"
	"flag"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

// stagger separates the starts of two rows, so that most scripts have ended when the last browsers
// start.
const stagger = 10 * time.Second

var (
	only    = flag.String("row", "", "run only the rows with these comma-separated names")
	seed    = flag.Uint64("seed", 0, "the seed of the exits and their faults")
	program = flag.String("epx", "", "the path of an epx to measure, instead of building one")
	samples = flag.Int("samples", 0, "the number of logins or loads in each row, instead of the row's own")
)

func main() {
	flag.Parse()
	harness.MainInSandbox(run)
}

func run(ctx context.Context, s *harness.Sandbox) error {
	if *samples < 0 {
		return errors.New("-samples must not be negative")
	}

	chosen, err := harness.SelectRows(rows(), func(r row) string { return r.name }, "sessions", *only)
	if err != nil {
		return err
	}
	epx, err := harness.FindEpx(ctx, s, *program)
	if err != nil {
		return err
	}

	var pairs []harness.Pair
	for _, r := range chosen {
		pairs = append(pairs, r.pair(epx))
	}
	return harness.RunPairs(ctx, stagger, pairs)
}
