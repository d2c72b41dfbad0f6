package tries

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/ownership"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/quality"
)

func TestAdvise(t *testing.T) {
	const s = time.Second
	connecting := func(age time.Duration) progress { return progress{step: quality.Connecting, age: age, inStep: age} }
	waiting := func(age time.Duration) progress { return progress{step: quality.Waiting, age: age, inStep: age} }
	body := func(age, quiet time.Duration, size int64) progress {
		return progress{
			step: quality.Receiving, age: age, inStep: age, held: true,
			body: quality.Transfer{Size: size, Length: -1, Elapsed: age, Quiet: quiet},
		}
	}
	lateBody := func(age time.Duration) progress {
		p := body(2*s, 0, 1e6)
		p.age = age
		return p
	}

	for name, c := range map[string]struct {
		running     []progress
		noDuplicate bool
		want        advice
	}{
		"a usual wait": {running: []progress{waiting(2 * s)}},
		"a silent try": {
			running: []progress{waiting(3 * s)}, want: advice{action: duplicate},
		},
		"a silent POST":                   {running: []progress{waiting(30 * s)}, noDuplicate: true},
		"a POST that cannot connect":      {[]progress{connecting(2 * s)}, true, advice{action: connect}},
		"a third connection waits longer": {running: []progress{connecting(5 * s), connecting(3 * s)}},
		"a third try waits longer":        {running: []progress{waiting(9 * s), waiting(6 * s)}},
		"a third try": {
			running: []progress{waiting(12 * s), waiting(9 * s)}, want: advice{action: duplicate},
		},
		"a try that has outlasted all others": {[]progress{waiting(45 * s)}, true, advice{action: giveUp}},
		"a page that is slow for every try": {
			running: []progress{waiting(90 * s), waiting(80 * s)}, noDuplicate: true,
		},
		"a body of usual speed": {running: []progress{body(7*s, 0, 1e6)}},
		"a very slow body": {
			running: []progress{body(3*s, 0, 1000)}, want: advice{action: duplicate},
		},
		"a body that is still arriving": {
			running: []progress{body(8*s, 0, 1e6)}, want: advice{action: release},
		},
		"the further of two bodies": {
			running: []progress{body(9*s, 0, 1000), body(5*s, 0, 1e6)}, want: advice{release, 1},
		},
		"a silent body waits for the second try":       {running: []progress{body(9*s, 5*s, 1e6), waiting(s)}},
		"a silent body whose second tries have failed": {[]progress{body(9*s, 5*s, 1e6)}, true, advice{action: giveUp}},
		"a page that pauses by itself": {
			running: []progress{body(9*s, 8*s, 5e4), body(6*s, 5*s, 5e4)}, want: advice{action: release},
		},
		"two bodies that stop at different places": {running: []progress{body(9*s, 8*s, 5e4), body(6*s, 5*s, 1e4)}},
		"a client with a longer timeout":           {running: []progress{lateBody(25 * s)}},
		"which is about to end": {
			running: []progress{lateBody(29 * s)}, want: advice{action: release},
		},
	} {
		got := advise(situation{
			Connect: 2 * s, Silence: 3 * s, Rate: 1e5,
			running: c.running, holdTime: 8 * s, waited: c.running[0].age,
			mayConnect: true, mayDuplicate: !c.noDuplicate, mayGiveUp: true, overlap: ownership.Prompt,
		})
		if got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestAdvise_ChecksTheExitOfASilentTryOnce(t *testing.T) {
	const s = time.Second
	for name, c := range map[string]struct {
		checkAfter, overdue time.Duration
		try                 progress
		want                action
	}{
		"too early": {checkAfter: 10 * s, try: progress{step: quality.Waiting, inStep: 9 * s}},
		"after it": {
			checkAfter: 10 * s, try: progress{step: quality.Waiting, inStep: 10 * s}, want: checkExit,
		},
		"not twice": {
			checkAfter: 10 * s, try: progress{step: quality.Waiting, inStep: 20 * s, checked: true},
		},
		"not yet at a slow site": {
			checkAfter: 10 * s, overdue: 30 * s, try: progress{step: quality.Waiting, inStep: 20 * s},
		},
		"not while it connects":     {checkAfter: 10 * s, try: progress{step: quality.Connecting, inStep: 12 * s}},
		"not without a further try": {try: progress{step: quality.Waiting, inStep: 20 * s}},
	} {
		got := advise(situation{
			Overdue: c.overdue,
			running: []progress{c.try}, checkAfter: c.checkAfter,
		})
		if got.action != c.want {
			t.Errorf("%s: got the action %d, want %d", name, got.action, c.want)
		}
	}
}

func TestAdvise_WaitsLongerForARequestThatBelongsToSomebody(t *testing.T) {
	const s = time.Second
	waiting := func(age time.Duration) progress { return progress{step: quality.Waiting, age: age, inStep: age} }
	stalled := func(age, quiet time.Duration) progress {
		return progress{
			step: quality.Receiving, age: age, inStep: age, held: true,
			body: quality.Transfer{Size: 1e6, Length: -1, Elapsed: age, Quiet: quiet},
		}
	}

	for name, c := range map[string]struct {
		overlap          ownership.Overlap
		try              progress
		flaky, impatient bool
		want             action
	}{
		"a cookie after nine seconds":    {overlap: ownership.Late, try: waiting(9 * s)},
		"a cookie after ten":             {overlap: ownership.Late, try: waiting(10 * s), want: duplicate},
		"its silent body waits for that": {overlap: ownership.Late, try: stalled(9*s, 5*s)},
		"unless its client would leave": {
			overlap: ownership.Late, try: stalled(9*s, 5*s), impatient: true, want: release,
		},
		"a session before 45 seconds":  {overlap: ownership.Cut, try: waiting(44 * s)},
		"a session after 45 seconds":   {overlap: ownership.Cut, try: waiting(45 * s), want: giveUp},
		"a session's page that pauses": {overlap: ownership.Cut, try: stalled(20*s, 15*s)},
		"unless its client would leave first": {
			overlap: ownership.Cut, try: stalled(20*s, 15*s), impatient: true, want: release,
		},
		"a session's page that has stopped": {overlap: ownership.Cut, try: stalled(35*s, 30*s), want: giveUp},
		"a cursor's page that pauses": {
			overlap: ownership.CutIfFlaky, try: stalled(20*s, 15*s), want: release,
		},
		"a slow cursor through a reliable proxy": {overlap: ownership.CutIfFlaky, try: waiting(time.Hour)},
		"a long poll through a flaky one": {
			overlap: ownership.CutIfFlaky, try: waiting(65 * s), flaky: true,
		},
		"a longer silence of a flaky one": {
			overlap: ownership.CutIfFlaky, try: waiting(70 * s), flaky: true, want: giveUp,
		},
		"a body that pauses through a flaky one": {
			overlap: ownership.CutIfFlaky, try: stalled(9*s, 8*s), flaky: true,
		},
		"a body that has stopped through a flaky one": {
			overlap: ownership.CutIfFlaky, try: stalled(11*s, 10*s), flaky: true, want: giveUp,
		},
	} {
		at := situation{
			Connect: 2 * s, Silence: 3 * s, Rate: 1e5, Flaky: c.flaky,
			running: []progress{c.try}, holdTime: 8 * s, waited: c.try.age,
			mayConnect: true, mayDuplicate: c.overlap.Allowed(), mayGiveUp: true, overlap: c.overlap,
		}
		if c.impatient {
			at.holdTime = 6 * s
		}

		if got := advise(at).action; got != c.want {
			t.Errorf("%s: got the action %d, want %d", name, got, c.want)
		}
	}
}
