package pushback_test

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/overlay"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// make bench-worlds sets these flags. A comparison starts the simulation of another commit in the same
// way as crawlInProcess, so the flags that it passes and the fields of totals must keep their meaning.
var (
	firstSeed   = flag.Int("seed", 0, "the seed of the first generated world")
	worlds      = flag.Int("worlds", 0, "how many worlds the largest families have")
	schedule    = flag.Int("schedule", 0, "the seed for the order of goroutines, and for what the gateway draws by chance")
	everyLine   = flag.Bool("all", false, "print every generated world, and not only those that fall short")
	outcomeFile = flag.String("outcome", "", "crawl only the first world, in this process, and write its outcome to this file")
)

// gatewayWorlds lets a comparison crawl more worlds of TheGateway than of the other families. Its
// sites combine many traits, so 30 worlds have too few with each to show that one has got slower.
var gatewayWorlds = flag.Int("gateway-worlds", 0, "how many worlds the family TheGateway has, if that differs from -worlds")

// totals are the figures that a comparison adds up. Lost is the number of wanted pages that were
// not delivered. It is 0 in the families that set no number of wanted pages.
type totals struct {
	Pages, Lost, Rejections, Purchases, FalseFindings, Seconds float64
	// Percent is the share of the pages that the site's limit allows. It is 0 for a crawl that ends
	// with its last page.
	Percent float64
	// Timeouts counts the requests whose client has left.
	Timeouts float64
	// Banned counts the listed exits that the site has banned for their rejections.
	Banned float64
	// Digest is equal for two crawls that were exactly the same.
	Digest string
}

// outcome is the result of the crawls of one world.
type outcome struct {
	totals
	Traits traitNames
	// Peer has the totals of the crawl that the family compares with, such as the retry loop's.
	Peer   totals
	Advice adviceVerdict
	// FallsShort is decided by the family. NeedlessPurchase and NeedlessVendorPage apply to a world
	// with a pool.
	FallsShort, NeedlessPurchase, NeedlessVendorPage bool
	Decisions                                        decisions
	// Lines describe the world. They are printed in the order of the seeds.
	Lines []string
}

// totals returns the figures of r. Its time is that until the last page, or that of the whole crawl
// if one of the wanted pages is missing.
func (r *result) totals(wanted int) totals {
	lost, took := max(wanted-r.delivered, 0), r.took
	if lost == 0 && wanted > 0 {
		took = r.lastPage
	}
	return totals{
		Pages: float64(r.delivered), Lost: float64(lost), Rejections: float64(r.rejected), Purchases: float64(len(r.purchases)), Seconds: took.Seconds(),
		Timeouts: float64(r.failures["timeout"]), Digest: r.digest,
	}
}

// outcome returns the totals of r, with the traits of the crawl and of the site.
func (r *result) outcome(wanted int, site traitNames) outcome {
	return outcome{totals: r.totals(wanted), Traits: append(r.crawlTraits(), site...)}
}

// printsEveryWorld reports whether the worlds that do not fall short are printed too.
func printsEveryWorld() bool { return *everyLine || *worlds == 1 }

// describe adds a line about the world if it falls short, or if every world is printed. In the
// second case, the line begins with otherwise.
func (o *outcome) describe(otherwise, format string, values ...any) {
	if o.FallsShort {
		o.Lines = append(o.Lines, "falls short: "+fmt.Sprintf(format, values...))
	} else if printsEveryWorld() {
		o.Lines = append(o.Lines, otherwise+": "+fmt.Sprintf(format, values...))
	}
}

// familiesRun counts the calls of inEveryWorld, so that a FAMILY that selects nothing fails.
var familiesRun int

func TestMain(m *testing.M) {
	flag.Parse()
	if err := errors.Join(checkFlags(), limitMemory()); err != nil {
		fmt.Println("FAIL:", err)
		os.Exit(2)
	}

	// Under the race detector, the crawls that simulate hours would exceed the timeout of
	// make test-race. They run in make test-full.
	if tier.Race {
		os.Unsetenv("TEST_ALL")
	}

	code := m.Run()
	if *outcomeFile == "" && len(traced.lines) > 0 { // an ordinary test was run with -args -trace
		fmt.Println(strings.Join(traced.lines, "\n"))
	}

	if err := afterAllFamilies(); err != nil {
		fmt.Println("FAIL:", err)
		code = 1
	}
	os.Exit(code)
}

func checkFlags() error {
	hasWorlds := false
	flag.Visit(func(f *flag.Flag) { hasWorlds = hasWorlds || f.Name == "worlds" })
	switch {
	case hasWorlds && *worlds < 1:
		return errors.New("WORLDS must be at least 1")
	case *baseSchedules < 1:
		return errors.New("SCHEDULES must be at least 1")
	case *tracing && *baseProgram != "":
		return errors.New("TRACE does not work with BASE; trace the world in a checkout of each commit")
	}
	return nil
}

func afterAllFamilies() error {
	switch {
	case *worlds == 0, *outcomeFile != "":
		return nil
	case familiesRun == 0:
		return errors.New("FAMILY selects no family; test/pushback/doc_test.go lists them")
	case *baseProgram != "":
		return compared.report(os.Stdout)
	}

	decidedInAllWorlds.printCounts(os.Stdout)
	return checkNeedlessSpending()
}

// inEveryWorld returns the outcomes of count seeds, in their order. In make bench-worlds, each
// world has a process of its own. That process runs the same test, and this function ends the test
// there once it has written the outcome. It also ends the test in a comparison, because the bounds
// do not apply to that.
func inEveryWorld(t *testing.T, count int, crawl func(t *testing.T, seed int) outcome) outcomes {
	if count <= 0 {
		t.Skip("runs in make bench-worlds")
	}

	familiesRun++
	switch {
	case *outcomeFile != "":
		writeOutcome(t, crawl)
		t.SkipNow()
	case *baseProgram != "":
		compared.addFamily(t, count)
		t.SkipNow()
	case *worlds > 0:
		crawl = func(t *testing.T, seed int) outcome {
			return crawlInProcess(t, process{os.Args[0], *schedule}, seed, filepath.Join(t.TempDir(), "outcome"))
		}
	}

	all := forEachSeed(t, count, crawl)
	for _, o := range all {
		decidedInAllWorlds.addAll(o.Decisions)
		for _, line := range o.Lines {
			fmt.Println(line)
		}
	}
	return all
}

// forEachSeed calls run concurrently, in a subtest for each seed.
func forEachSeed[T any](t *testing.T, count int, run func(t *testing.T, seed int) T) []T {
	results, slots := make([]T, count), make(chan struct{}, runtime.GOMAXPROCS(0))
	var running sync.WaitGroup
	for i := range results {
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			t.Run(fmt.Sprint("seed ", *firstSeed+i), func(t *testing.T) { results[i] = run(t, *firstSeed+i) })
		})
	}
	running.Wait()
	return results
}

func writeOutcome(t *testing.T, crawl func(t *testing.T, seed int) outcome) {
	decided = newDecisionLog()

	o := crawl(t, *firstSeed)
	o.Decisions = decided.counts
	o.Lines = append(traced.lines, o.Lines...)

	encoded, err := json.Marshal(o)
	if err == nil {
		err = os.WriteFile(*outcomeFile, encoded, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// process is a compiled test program of the simulation, with a seed for its schedule.
type process struct {
	program  string
	schedule int
}

// familyOf returns the name of the test that has started the subtest of a seed.
func familyOf(t *testing.T) string { return t.Name()[:strings.LastIndex(t.Name(), "/")] }

// longestWorld is the real time after which the process of a world is ended. The slowest worlds need
// under a minute.
const longestWorld = 5 * time.Minute

// crawlInProcess crawls one world in a new process. It also returns the outcome of a world that has
// failed its audit, so that a long run still prints its figures. It leaves the outcome in file only
// if the world has passed.
func crawlInProcess(t *testing.T, p process, seed int, file string) outcome {
	ctx, cancel := context.WithTimeout(t.Context(), longestWorld)
	defer cancel()

	cmd := exec.CommandContext(ctx, p.program, "-test.run=^"+strings.ReplaceAll(familyOf(t), "/", "$/^")+"$", "-outcome="+file+".new",
		fmt.Sprint("-seed=", seed), "-worlds=2", fmt.Sprint("-all=", printsEveryWorld()), fmt.Sprint("-trace=", *tracing))
	cmd.Env = overlay.ScheduleEnv(fmt.Sprint(p.schedule, "/", seed))
	// The process cannot keep a time limit itself, because nothing interrupts a goroutine that spins.
	// SIGQUIT makes it print where that is.
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGQUIT) }

	printed, err := cmd.CombinedOutput()
	if err != nil {
		t.Errorf("%v:\n%s", errors.Join(err, ctx.Err()), printed)
	}

	o, err := readOutcome(file + ".new")
	if err != nil {
		t.Fatal(err)
	}

	if !t.Failed() {
		if err := os.Rename(file+".new", file); err != nil {
			t.Error(err)
		}
	}
	return o
}

func readOutcome(file string) (o outcome, err error) {
	encoded, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(encoded, &o)
	}
	return o, err
}

// crawlWithGateway runs a crawl through the gateways. It also returns the result of a crawl that
// has failed its audit. The functions of prepare run before the first request.
func crawlWithGateway(t *testing.T, s setup, prepare ...func(*world)) (r *result) {
	t.Run("gateway", func(t *testing.T) {
		inBubble(t, func(t *testing.T) {
			w := newWorld(t, s)
			defer w.stop()
			for _, f := range prepare {
				f(w)
			}
			r = w.crawl()
		})
	})

	if r == nil {
		t.FailNow()
	}
	return r
}

// crawlWithPeer runs a crawl with the retry loop. s must be a separate copy of the site, because a
// limiter has state.
func crawlWithPeer(t *testing.T, s setup, wanted int) (r *result) {
	inBubble(t, func(t *testing.T) { r = crawlWithLoop(t.Context(), &s, wanted) })
	return r
}
