package blocks_test

import (
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

func TestARejectionIsExplainedOnlyIfItsExitWasShownToBeTheCause(t *testing.T) {
	for _, c := range []struct {
		name             string
		response         site.Summary
		controlsRejected int
		options          []option
		explained        bool
	}{
		{"a forbidden URL", status403, 0, nil, false},
		{"an error without a control", status502, 0, nil, false},
		{"a refusal that its control gets too", status403, 1, []option{controlPath("/health")}, true},
		{"a refusal that only a cached control escapes", status403, 1, nil, true},
		{"a random challenge that the second control escapes", captcha, 1, []option{controlPath("/health")}, false},
		{"a try that has not reached the site", noConnect, 0, nil, true},
		{"a site without learning", status403, 0, []option{withoutLearning}, false},
	} {
		tell(t, c.name, func(s *story) {
			s.warmUp(exitA)
			s.reply(c.response, toControls, times(c.controlsRejected))
			wantEqual(s, "explained", s.meet(c.response, exitA).IsExplained(), c.explained)
		}, c.options...)
	}

	tell(t, "a request that was under way when its exit was banned", func(s *story) {
		s.warmUp(exitA)
		s.reply(captcha)
		arrive := s.request("").send(exitA)
		s.get(exitA, "")
		wantEqual(s, "explained", arrive().IsExplained(), true)
	})
}
