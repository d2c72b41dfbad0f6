package pushback_test

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const (
	// The simulated user reads the first screenRows rows of epx top at every lookInterval, and once
	// more after the crawl.
	lookInterval, screenRows = 10 * time.Second, 20
	// mostFalse is the goal for the share of the worlds in which the user ever reads a false
	// statement without a hedge such as "probably". The families with flaky exits, pools or
	// personal requests use mostFalseElsewhere, because their share is up to 3%.
	mostFalse, mostFalseElsewhere = 0.02, 0.05
)

// statement is one clause about a host, as epx and the console show it.
type statement struct{ host, text string }

// look records the statements that epx top would show now.
func (w *world) look(ctx context.Context) {
	activity, err := w.client.Activity(ctx, client.ActivityQuery{Limit: screenRows})
	if err != nil {
		if ctx.Err() == nil {
			w.Error(err)
		}
		return
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	for _, row := range activity.Rows {
		for clause := range strings.SplitSeq(diagnosis.Describe(&row, func(name string) string { return name }).Summary(), "; ") {
			w.result.told = append(w.result.told, statement{row.Key, clause})
		}
	}
	for _, limit := range diagnosis.SharedLimits(activity.Total.Findings) {
		w.result.told = append(w.result.told, statement{limit.Target, limit.Sentence()})
	}
}

func (w *world) keepLooking(ctx context.Context) {
	for sleep(ctx, lookInterval) {
		w.look(ctx)
	}
}

// claim is a kind of statement. isTrue reports whether the statement is true of a host, and gets
// the sign that the statement names. It is nil for a statement that only counts what has happened.
type claim struct {
	words  *regexp.Regexp
	isTrue func(t truth, sign string) bool
}

func claimOf(words string, isTrue func(t truth, sign string) bool) claim {
	return claim{regexp.MustCompile(words), isTrue}
}

func never(truth, string) bool { return false }

// claims are matched in this order. They depend only on the words that a user reads, and not on the
// rules that choose those words.
var claims = []claim{
	claimOf(`Shopify|may share one limit|challenges the crawler|speaks only|probably sends a block|likely cause`, never),
	claimOf(`has blocked several URLs`, func(t truth, sign string) bool { return isAmong(sign, t.badURLs, t.limit, t.ban, t.hopeless) }),
	claimOf(`limits the rate of a login`, func(t truth, sign string) bool { return t.key == byLogin && isAmong(sign, t.limit) }),
	claimOf(`limits the rate for /`, func(t truth, sign string) bool { return t.section != "" && isAmong(sign, t.limit) }),
	claimOf(`limits the rate`, func(t truth, sign string) bool { return isAmong(sign, t.limit) }),
	claimOf(`probably banned those|firewalls? banned|bans addresses|bans an exit`, func(t truth, sign string) bool { return isAmong(sign, t.ban, t.hopeless) }),
	claimOf(`has banned every exit|blocks (every address of )?the |may have banned these`,
		func(t truth, sign string) bool { return t.bansAll || isAmong(sign, t.hopeless) }),
	claimOf(`been down`, func(t truth, sign string) bool { return isAmong(sign, t.outage, t.hopeless) }),
	// A limit can also close the site to every exit for a while.
	claimOf(`came back`, func(t truth, sign string) bool { return isAmong(sign, t.outage, t.limit) }),
	claimOf(`forbids some URLs|for forbidden URLs|URLs are probably forbidden|for their URLs`,
		func(t truth, sign string) bool { return isAmong(sign, t.badURLs, t.frontPage, t.hopeless) }),
	claimOf(`fails for some URLs or at random`, func(t truth, sign string) bool { return isAmong(sign, t.badURLs, t.noise, t.hopeless) }),
	claimOf(`fails? every request`, func(t truth, sign string) bool { return isAmong(sign, t.outage, t.hopeless) }),
	claimOf(`has kept failing through|has blocked .* tests whether`, func(t truth, sign string) bool {
		return isAmong(sign, t.limit, t.ban, t.badURLs, t.noise, t.outage, t.hopeless)
	}),
	claimOf(`controlPath`, func(t truth, _ string) bool { return t.lacksControl }),
	claimOf(`run several sessions|add exits`, func(t truth, _ string) bool { return t.key == byAddress || t.key == bySomeAddresses }),
	claimOf(`handshake`, never),
	claimOf(`^$|^\d+ bans?\b|in cooldown$|^paced at|of the (requests|tries) |^all requests use|waited up to|stands still|failed before a try`, nil),
	claimOf(`has not responded to requests|pages? came through`, nil),
	claimOf(`moved to another exit|outlasts the clients' timeout|has served no page$|cause is not known$|no page reaches its client`, nil),
}

var (
	hedge     = regexp.MustCompile(`\b(probably|may|seems)\b`)
	namedSign = regexp.MustCompile(`\((?:status )?(\d{3}|no connection|reset|timeout|[^()]*challenge)\)`)
	numbers   = regexp.MustCompile(`\b\d{1,2}\b`)
)

func (s statement) sign() string {
	match := namedSign.FindStringSubmatch(s.text)
	switch {
	case match == nil:
		return ""
	case strings.HasSuffix(match[1], "challenge"):
		return challengePage
	case len(match[1]) > len("403"):
		return noResponse
	}
	return match[1]
}

// adviceVerdict says which kinds of statement the user of a world has read.
type adviceVerdict struct{ FalseCertain, FalseHedged, TrueCertain bool }

// judgeAdvice compares what the user has read with what the sites really do. It fails the test for
// a statement that no claim covers, so that new wording cannot escape the check.
func (o *outcome) judgeAdvice(t *testing.T, seed int, r *result, known truths, about any) {
	t.Helper()
	var certain, hedged []string
	for _, s := range r.told {
		i := slices.IndexFunc(claims, func(c claim) bool { return c.words.MatchString(s.text) })
		line := s.host + " " + numbers.ReplaceAllString(s.text, "N")
		switch {
		case i < 0:
			t.Errorf("seed %d: no claim covers %q", seed, s.text)
		case claims[i].isTrue == nil:
		case claims[i].isTrue(known[s.host], s.sign()):
			o.Advice.TrueCertain = o.Advice.TrueCertain || !hedge.MatchString(s.text)
		case hedge.MatchString(s.text):
			hedged = append(hedged, line)
		default:
			certain = append(certain, line)
		}
	}

	o.Advice.FalseCertain = len(certain) > 0
	o.Advice.FalseHedged = len(hedged) > 0
	if o.Advice.FalseCertain {
		o.FalseFindings++
		o.Lines = append(o.Lines, fmt.Sprintf("false advice: seed %d: %q; %v", seed, slices.Compact(slices.Sorted(slices.Values(certain))), about))
	}
	if o.Advice.FalseHedged && printsEveryWorld() {
		o.Lines = append(o.Lines, fmt.Sprintf("false guess: seed %d: %q; %v", seed, slices.Compact(slices.Sorted(slices.Values(hedged))), about))
	}
}

// checkAdvice checks the share of the worlds with a false statement that was given as certain.
// usual and goal apply to that share, as in sampled. It also prints the share with a true and
// certain statement, which would fall to 0 if every statement had a hedge.
func (all outcomes) checkAdvice(t *testing.T, family string, usual, goal float64) {
	t.Helper()
	all.shareAtMost(t, family+"_share_with_false_certain_finding", func(o outcome) bool { return o.Advice.FalseCertain }, usual, goal)
	printFigure(family+"_share_with_false_hedged_finding", all.share(func(o outcome) bool { return o.Advice.FalseHedged }))
	printFigure(family+"_share_with_true_certain_finding", all.share(func(o outcome) bool { return o.Advice.TrueCertain }))
}
