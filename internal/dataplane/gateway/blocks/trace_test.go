package blocks_test

import (
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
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
