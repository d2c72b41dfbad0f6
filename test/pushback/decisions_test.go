package pushback_test

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"text/tabwriter"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/rules"
)

// cause is the true reason why a site has rejected a request.
type cause string

const (
	aLimit     cause = "a limit"
	aBan       cause = "a ban"
	aBadExit   cause = "a bad exit"
	aBadURL    cause = "a bad URL"
	anOutage   cause = "an outage"
	chance     cause = "chance"
	otherCause cause = "another cause"
	// notTheSite is for a request that the site has not rejected, such as one whose proxy has failed.
	notTheSite cause = "not the site"
)

var causes = []cause{aLimit, aBan, aBadExit, aBadURL, anOutage, chance, otherCause, notTheSite}

// explains returns m, with c as the cause of its rejections.
func (c cause) explains(m model) model {
	return func(v *visit) *rejection {
		r := m(v)
		if r != nil {
			v.cause = c
		}
		return r
	}
}

// decisions counts how often each rule has decided, by the true cause of the rejection.
type decisions map[string]map[cause]int

func (d decisions) add(rule string, c cause, n int) {
	if d[rule] == nil {
		d[rule] = map[cause]int{}
	}
	d[rule][c] += n
}

func (d decisions) addAll(other decisions) {
	for rule, counts := range other {
		for c, n := range counts {
			d.add(rule, c, n)
		}
	}
}

// printCounts prints a row for each rule that has decided, and then names the other rules.
func (d decisions) printCounts(out io.Writer) {
	var deciding, idle []string
	for _, rule := range rules.Names() {
		if len(d[rule]) > 0 {
			deciding = append(deciding, rule)
		} else {
			idle = append(idle, rule)
		}
	}

	printByCause(out, "decisions by true cause", deciding, func(rule string, c cause) string { return countOrDot(d[rule][c]) })
	if len(idle) > 0 {
		fmt.Fprintf(out, "These rules have decided nothing: %s.\n", strings.Join(idle, ", "))
	}
}

// printChanges prints a row for each rule whose decisions differ from those before.
func (d decisions) printChanges(out io.Writer, before decisions) {
	names := rules.Names()
	for _, rule := range slices.Sorted(maps.Keys(before)) {
		if !slices.Contains(names, rule) {
			names = append(names, rule)
		}
	}
	changed := slices.DeleteFunc(names, func(rule string) bool { return maps.Equal(before[rule], d[rule]) })
	if len(changed) == 0 {
		fmt.Fprintln(out, "Every rule has decided as often as before.")
		return
	}

	printByCause(out, "decisions by true cause, and their change", changed, func(rule string, c cause) string {
		now, change := d[rule][c], d[rule][c]-before[rule][c]
		if change == 0 {
			return countOrDot(now)
		}
		return fmt.Sprintf("%d (%+d)", now, change)
	})
}

func countOrDot(n int) string {
	if n == 0 {
		return "."
	}
	return fmt.Sprint(n)
}

func printByCause(out io.Writer, title string, names []string, cell func(rule string, c cause) string) {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprint(table, title)
	for _, c := range causes {
		fmt.Fprint(table, "\t", c)
	}
	for _, rule := range names {
		fmt.Fprint(table, "\n", rule)
		for _, c := range causes {
			fmt.Fprint(table, "\t", cell(rule, c))
		}
	}
	fmt.Fprintln(table)
	_ = table.Flush() // the figures are only printed
}

// decisionLog matches the decisions of the gateways with what the sites have done. A nil *decisionLog
// ignores both. It starts no goroutine and no timer, so that the crawl stays the same.
type decisionLog struct {
	mu     sync.Mutex
	counts decisions
	// last has the cause of the last rejection for each exit and path, until that path is served
	// through the exit. The entry with an empty path has the cause of the exit's last rejection.
	last map[exitAndPath]cause
}

type exitAndPath struct{ exit, path string }

func newDecisionLog() *decisionLog {
	return &decisionLog{counts: decisions{}, last: map[exitAndPath]cause{}}
}

// decided has the decisions of this process if it crawls one world for make bench-worlds.
var decided *decisionLog

// decidedInAllWorlds is the sum of the decisions of those processes.
var decidedInAllWorlds = decisions{}

// visit records that a site has responded to v, a request for path, with the rejection r. A nil r
// means a page.
func (l *decisionLog) visit(v *visit, path string, r *rejection) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()

	exit := proxyOf(v)
	if r == nil {
		delete(l.last, exitAndPath{exit, path})
		return
	}
	why := cmp.Or(v.cause, otherCause)
	l.last[exitAndPath{exit, path}] = why
	l.last[exitAndPath{exit, ""}] = why
}

// proxyOf returns the name by which a gateway knows the proxy of v. All IDs of the vendor share one.
func proxyOf(v *visit) string {
	if strings.HasPrefix(v.address, vendorName) {
		return "ns/" + vendorName
	}
	return "ns/" + v.member()
}

// before returns a tracer that counts the decisions, and passes each line on to next. next can be nil.
func (l *decisionLog) before(next blocks.Tracer) blocks.Tracer {
	if l == nil {
		return next
	}
	return func(line blocks.Traced) {
		if line.Rule != "" {
			l.mu.Lock()
			l.counts.add(line.Rule, cmp.Or(l.last[exitAndPath{line.Exit, line.Path}], notTheSite), 1)
			l.mu.Unlock()
		}
		if next != nil {
			next(line)
		}
	}
}

func TestDecisionsAreCountedByTheTrueCauseOfTheirRejection(t *testing.T) {
	const rule = "Plan/limit"
	log := newDecisionLog()
	decide := func(path string) {
		log.before(nil)(blocks.Traced{Rule: rule, Exit: "ns/a", Path: path})
	}

	log.visit(&visit{address: "a#1", cause: aLimit}, "/limited", forbidden)
	log.visit(&visit{address: "a#2", cause: aBadURL}, "/bad", forbidden)
	decide("/limited")
	decide("")
	log.visit(&visit{address: "a"}, "/limited", nil)
	decide("/limited")
	if want := (map[cause]int{aLimit: 1, aBadURL: 1, notTheSite: 1}); !maps.Equal(log.counts[rule], want) {
		t.Errorf("the counts are %v, want %v", log.counts[rule], want)
	}

	var printed strings.Builder
	log.counts.printCounts(&printed)
	log.counts.printChanges(&printed, decisions{rule: {aLimit: 3}, "Plan/removed": {chance: 5}})
	for _, want := range []string{"decided nothing: Intake/", "1 (-2)", "Plan/removed", "0 (-5)"} {
		if !strings.Contains(printed.String(), want) {
			t.Errorf("%q is missing in\n%s", want, &printed)
		}
	}
}

func TestTheDecisionsOfACrawlAreMatchedWithTheRejectionsOfItsSite(t *testing.T) {
	s := newSetup(0)
	s.decided = newDecisionLog()
	s.pages = 30
	s.model = pages(everyFifth, forbidden)
	crawlWithGateway(t, *s)

	counts := s.decided.counts["AfterControl/exit-works-and-url-is-refused"]
	if len(counts) != 1 || counts[aBadURL] == 0 {
		t.Errorf("the URLs were found forbidden for these causes: %v, want only %q", counts, aBadURL)
	}
}
