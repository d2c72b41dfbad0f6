package judgement_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/ownership"
)

// inSession returns a request with cookies at a site without a controlPath.
func (r replica) inSession(path string, now time.Time) blocks.Request {
	request := requestOf(r.try, path)
	request.Origin.ControlPath = ""
	request.Exit.Replaceable = true
	request.Use = ownership.WithoutLogin
	request.OwnExit = true
	request.Sent = now
	return request
}

// serveSession serves a page, and withholds the check that follows. It returns the path of that
// check, or "".
func (r replica) serveSession(path string) string {
	checks := r.RecordServed(r.try, &blocks.Served{Request: r.inSession(path, start), Grade: site.Served}, start).Checks
	if len(checks) == 0 {
		return ""
	}
	r.Record(r.try, blocks.ControlResult{Check: checks[0], Exit: exitA}, start)
	return checks[0].Control.Path
}

// rejectSession rejects a page with one sign, and its first control with another. It returns the check.
func (r replica) rejectSession(page, control site.Sign, now time.Time) *blocks.Check {
	_, effects := r.RecordRejection(r.try, blocks.Rejection{Request: r.inSession("/page", now), Sign: page}, now)
	check := effects.Checks[0]
	r.Record(r.try, blocks.ControlResult{
		Check: check, Exit: check.Exit, Sign: control, Grade: site.Served, Sent: now,
	}, now)
	return check
}

func TestFrontPage_ItsCheckIsRepeatedUntilItHasBeenSent(t *testing.T) {
	r := newReplica()
	for page := 1; page <= 10; page++ {
		if checked := r.serveSession(fmt.Sprint("/page/", page)); page >= 4 && checked != "/" {
			t.Errorf("page %d has caused a check of %q, want the front page", page, checked)
		}
	}
}

func TestFrontPage_ItsRefusalBansNothingAfterItHasConfirmedATimeout(t *testing.T) {
	r, now := newReplica(), start.Add(time.Second)
	r.serveSession("/known")
	check, tests := r.rejectSession(site.Timeout, site.Timeout, now), 0
	for ; tests < 10 && r.Sites.Of(r.try).NextStep(check, now).Kind != blocks.Stop; tests++ {
		now = now.Add(12 * time.Second)
		r.Record(r.try,
			blocks.ControlResult{Check: check, Exit: check.Exit, Sign: forbidden, Sent: now},
			now)
		wantBans(t, reportAt(r.Store, now).Bans)
	}

	if tests != 1 {
		t.Errorf("a page that has never worked has tested the exit %d times, want once", tests)
	}
}

func TestFrontPage_EndsOnlyALimitThatHasCoveredIt(t *testing.T) {
	for name, c := range map[string]struct {
		firstControl site.Sign
		wantOpen     bool
	}{
		"a limit on the whole site":              {tooMany, true},
		"a limit that leaves the front page out": {site.Sign{}, false},
	} {
		t.Run(name, func(t *testing.T) {
			r, later := newReplica(), 100*time.Second
			r.serveSession("/known")
			r.rejectSession(tooMany, c.firstControl, start.Add(time.Second))
			r.rejectSession(tooMany, site.Sign{}, start.Add(later))
			wantOpen(t, r.Store, r.try, later, c.wantOpen)
		})
	}
}
