package pushback_test

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"text/tabwriter"
)

var (
	baseProgram   = flag.String("base", "", "the simulation of another commit, which this one is compared with")
	baseSchedules = flag.Int("schedules", 1, "with how many schedules that commit crawls each world; from three on, a worse result fails")
	savedOutcomes = flag.String("saved", "", "the directory in which comparisons keep the outcomes of each program, to crawl no world twice")
)

// A commit is worse if its lost pages or its purchases exceed those of the other commit by more
// than the share tolerance, in each of schedulesToJudge schedules. It is also worse if one trait is
// clearly worse (trait_comparison_test.go).
const schedulesToJudge, tolerance = 3, 0.1

// measure is a column of a comparison.
type measure struct {
	name string
	of   func(totals) float64
	// judged says that the measure decides whether a commit is worse.
	judged bool
}

var measures = []measure{
	{"lost pages", func(t totals) float64 { return t.Lost }, true},
	{"purchases", func(t totals) float64 { return t.Purchases }, true},
	{"rejections", func(t totals) float64 { return t.Rejections }, false},
	{"seconds", func(t totals) float64 { return t.Seconds }, false},
	{"false findings", func(t totals) float64 { return t.FalseFindings }, false},
	{"pages", func(t totals) float64 { return t.Pages }, false},
}

// comparedWorld has the totals of one world. before has one entry for each schedule of the other
// commit.
type comparedWorld struct {
	family string
	seed   int
	traits traitNames
	before []totals
	after  totals
	// decidedBefore has the decisions of the other commit in its first schedule, and decidedAfter
	// has those of this commit.
	decidedBefore, decidedAfter decisions
}

func (w comparedWorld) change(m measure) float64 { return m.of(w.after) - m.of(w.before[0]) }

type comparison []comparedWorld

var compared comparison

func (c *comparison) addFamily(t *testing.T, count int) {
	test, _, _ := strings.Cut(t.Name(), "/")
	if listed, err := exec.CommandContext(t.Context(), *baseProgram, "-test.list=^"+test+"$").Output(); err == nil && len(listed) == 0 {
		fmt.Printf("The other commit does not have %s, so it is left out.\n", test)
		return
	}

	all := forEachSeed(t, count, func(t *testing.T, seed int) comparedWorld {
		w := comparedWorld{family: strings.TrimPrefix(familyOf(t), "TestWorlds_"), seed: seed}
		for n := range *baseSchedules {
			before := savedOrCrawled(t, process{*baseProgram, *schedule + n}, seed)
			w.before = append(w.before, before.totals)
			if n == 0 {
				w.decidedBefore = before.Decisions
			}
		}

		after := savedOrCrawled(t, process{os.Args[0], *schedule}, seed)
		w.after = after.totals
		w.traits = after.Traits
		w.decidedAfter = after.Decisions
		return w
	})
	// A world without a family has failed its test.
	*c = append(*c, slices.DeleteFunc(all, func(w comparedWorld) bool { return w.family == "" })...)
}

// programHashes has the hash of each program's file, by its path.
var programHashes sync.Map

func savedOrCrawled(t *testing.T, p process, seed int) outcome {
	hash, known := programHashes.Load(p.program)
	if !known {
		content, err := os.ReadFile(p.program)
		if err != nil {
			t.Fatal(err)
		}
		hash = fmt.Sprintf("%.8x", sha256.Sum256(content))
		programHashes.Store(p.program, hash)
	}

	dir := filepath.Join(cmp.Or(*savedOutcomes, t.TempDir()), fmt.Sprint(hash), familyOf(t))
	file := filepath.Join(dir, fmt.Sprint(seed, "-", p.schedule))
	if saved, err := readOutcome(file); err == nil {
		return saved
	}

	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	return crawlInProcess(t, p, seed, file)
}

// sums returns the total of m for each schedule of the other commit, and the total for this commit.
func (c comparison) sums(m measure) (before []float64, after float64) {
	before = make([]float64, len(c[0].before))
	for _, w := range c {
		for n := range before {
			before[n] += m.of(w.before[n])
		}
		after += m.of(w.after)
	}
	return before, after
}

// report prints the totals, and the worlds and traits that have changed most. It returns an error
// if the commit is worse.
func (c comparison) report(out io.Writer) error {
	if len(c) == 0 {
		return errors.New("the two commits have none of these worlds in common")
	}

	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprint(table, "before -> after\tworlds")
	for _, m := range measures {
		fmt.Fprint(table, "\t", m.name)
	}

	for rest := c; len(rest) > 0; {
		end := slices.IndexFunc(rest, func(w comparedWorld) bool { return w.family != rest[0].family })
		if end < 0 {
			end = len(rest)
		}
		rest[:end].printRow(table, rest[0].family)
		rest = rest[end:]
	}
	c.printRow(table, "all")
	fmt.Fprintln(table)
	err := table.Flush()
	changed := slices.DeleteFunc(slices.Clone(c), func(w comparedWorld) bool { return w.after == w.before[0] })
	c.printDecisions(out)
	c.printDigests(out, changed)

	for _, m := range measures {
		changed.printLargestChanges(out, m)
		err = errors.Join(err, c.judge(m))
	}
	return errors.Join(err, c.reportTraits(out))
}

func (c comparison) printDecisions(out io.Writer) {
	before, after := decisions{}, decisions{}
	for _, w := range c {
		before.addAll(w.decidedBefore)
		after.addAll(w.decidedAfter)
	}
	after.printChanges(out, before)
}

// printDigests says whether the crawls are exactly the same.
func (c comparison) printDigests(out io.Writer, changed comparison) {
	if len(changed) == 0 {
		fmt.Fprintf(out, "All %d worlds have kept their digest.\n", len(c))
		return
	}
	fmt.Fprintf(out, "%d of %d worlds have changed, such as FAMILY=%s SEED=%d.\n", len(changed), len(c), changed[0].family, changed[0].seed)
}

func (c comparison) printRow(table io.Writer, name string) {
	fmt.Fprint(table, "\n", name, "\t", len(c))
	for _, m := range measures {
		before, after := c.sums(m)
		fmt.Fprintf(table, "\t%s -> %.0f", strings.Trim(fmt.Sprintf("%.0f", before), "[]"), after)
	}
}

// printLargestChanges prints the three worlds in which m has risen most, and the one in which it
// has fallen most.
func (c comparison) printLargestChanges(out io.Writer, m measure) {
	slices.SortStableFunc(c, func(a, b comparedWorld) int { return cmp.Compare(b.change(m), a.change(m)) })
	for i, w := range c {
		if hasRisen, hasFallen := i < 3 && w.change(m) >= 1, i == len(c)-1 && w.change(m) <= -1; hasRisen || hasFallen {
			fmt.Fprintf(out, "%s %.0f -> %.0f: FAMILY=%s SEED=%d\n", m.name, m.of(w.before[0]), m.of(w.after), w.family, w.seed)
		}
	}
}

func (c comparison) judge(m measure) error {
	before, after := c.sums(m)
	if worst := slices.Max(before); m.judged && len(before) >= schedulesToJudge && after > (1+tolerance)*worst {
		return fmt.Errorf("the %s have risen to %.0f, from %.0f in the worst earlier schedule", m.name, after, worst)
	}
	return nil
}

func TestAComparisonFailsOnlyBeyondTheWorstOfThreeSchedules(t *testing.T) {
	three := []totals{{Lost: 80, Purchases: 10}, {Lost: 100, Purchases: 10}, {Lost: 90, Purchases: 10}}
	for name, c := range map[string]struct {
		before  []totals
		after   totals
		isWorse bool
	}{
		"a tenth more lost pages":    {three, totals{Lost: 110}, false},
		"more lost pages than that":  {three, totals{Lost: 111}, true},
		"a fifth more purchases":     {three, totals{Purchases: 12}, true},
		"only more rejections":       {three, totals{Rejections: 1000}, false},
		"one schedule judges nobody": {three[:1], totals{Lost: 1000}, false},
	} {
		var printed strings.Builder
		err := comparison{{family: "Flaky", seed: 7, before: c.before, after: c.after}}.report(&printed)
		if (err != nil) != c.isWorse || !strings.Contains(printed.String(), "FAMILY=Flaky SEED=7") {
			t.Errorf("%s: got %v after\n%s", name, err, &printed)
		}
	}
}

func TestAComparisonNoticesAWorldThatHasKeptOnlyItsTotals(t *testing.T) {
	for digest, want := range map[string]string{"same": "All 1 worlds have kept their digest", "other": "1 of 1 worlds have changed"} {
		var printed strings.Builder
		err := comparison{{family: "Flaky", before: []totals{{Digest: "same"}}, after: totals{Digest: digest}}}.report(&printed)
		if err != nil || !strings.Contains(printed.String(), want) {
			t.Errorf("got %v after\n%swant %q", err, &printed, want)
		}
	}
}
