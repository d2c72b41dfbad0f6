package blocks_test

import (
	"slices"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

func TestTrace_NamesAFactOnlyWhenItIsNew(t *testing.T) {
	s, a, learned := newStory(t), pool(1)[0], 0
	s.table.Trace = func(line blocks.Traced) {
		if line.Sentence == "learned that 502 can be chance" {
			learned++
		}
	}

	for range 3 {
		s.reply(status502, times(1))
		s.request("").untilServed(a)
	}

	if learned != 1 {
		t.Errorf("the trace names the fact %d times", learned)
	}
}

func TestTrace_ExplainsAVerdictByItsControlAndItsRules(t *testing.T) {
	s := newStory(t)
	s.get(exitA, "/known")
	var got []string
	s.table.Trace = func(line blocks.Traced) { got = append(got, line.Sentence) }

	s.request("/secret").meet(status403, exitA)
	for _, want := range []string{
		"rule Plan/cause-is-open decides on 403 for /secret through pool-0: SendControl",
		"the control /known through pool-0 is served",
		"rule Control/served decides on 403 for /secret through pool-0: ExitWorks",
		"verdict on 403 for /secret through pool-0: Forbidden, by AfterControl/exit-works-and-url-is-refused, BlamesRequest",
	} {
		i := slices.Index(got, want)
		if i < 0 {
			t.Fatalf("%q is missing in the rest of the trace, which is %q", want, got)
		}
		got = got[i:]
	}
}

func TestTrace_ShowsThatARequestIsAHead(t *testing.T) {
	s := newStory(t)
	s.get(exitA, "/known")
	var got []string
	s.table.Trace = func(line blocks.Traced) { got = append(got, line.Sentence) }

	s.request("/link", asHead).meet(status403, exitA)

	want := "rule ExtraTries/none-for-head decides on 403 for HEAD /link through pool-0: no extra tries"
	if !slices.Contains(got, want) {
		t.Errorf("%q is missing in the trace, which is %q", want, got)
	}
}
