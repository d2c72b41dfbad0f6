package judgement_test

import (
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/quality"
)

// entry says how a site responds to a control request over each connection through an entry of a list.
type entry func(quality.Connection) judgement.ControlResult

func reply(sign site.Sign, reused bool) judgement.ControlResult {
	return judgement.ControlResult{Sign: sign, Conclusive: true, Reused: reused}
}

// always is a fixed address that gets that sign, which is zero for a page.
func always(sign site.Sign) entry {
	return func(quality.Connection) judgement.ControlResult { return reply(sign, true) }
}

// rotating has a new address on each connection. keepsAlive says that the site leaves the rejected
// connection open.
func rotating(keepsAlive bool) entry {
	return func(c quality.Connection) judgement.ControlResult {
		if c == quality.RejectedConnection {
			return reply(forbidden, keepsAlive)
		}
		return reply(site.Sign{}, false)
	}
}

// finish sends the control requests of c, and counts those that the test adds to the first.
func (e entry) finish(c *judgement.RotationCheck) (result quality.RotationResult, extra int) {
	for ; ; extra++ {
		got := e(c.Connection())
		if result = c.Take(&got, start); result != quality.Testing {
			return result, extra
		}
	}
}

func TestRotationCheck_FindsARotatingEntryAndCostsAFixedOneFewRequests(t *testing.T) {
	serverError := site.Sign{Outcome: site.Failed, Name: "500"}
	for name, c := range map[string]struct {
		sign               site.Sign
		entry              entry
		listSize, maxTries int
		siteHasWorked      bool
		want               quality.RotationResult
		extra              int
	}{
		"a vendor's single endpoint": {
			sign: forbidden, entry: rotating(true), listSize: 1, want: quality.Rotates, extra: 6,
		},
		"a site that closes connections proves less": {
			sign: forbidden, entry: rotating(false), listSize: 1, want: quality.MayRotate, extra: 4,
		},
		"a banned proxy": {
			sign: forbidden, entry: always(forbidden), listSize: 1,
			siteHasWorked: true, want: quality.Fixed, extra: 3,
		},
		"a site that has served nothing is worth more": {
			sign: forbidden, entry: always(forbidden), listSize: 1, want: quality.Fixed, extra: 8,
		},
		"but not if it asks for fewer requests": {
			sign: tooMany, entry: always(tooMany), listSize: 1, want: quality.Fixed, extra: 3,
		},
		"a forbidden URL needs no test": {
			sign: forbidden, entry: always(site.Sign{}), listSize: 1, want: quality.Fixed,
		},
		"a short limit can be over by the first control": {
			sign: tooMany, entry: always(site.Sign{}), listSize: 1, want: quality.MayRotate, extra: 4,
		},
		"a long list is not tested": {
			sign: forbidden, entry: rotating(true), listSize: 6, want: quality.Fixed,
		},
		"nor is a server error": {
			sign: serverError, entry: always(serverError), listSize: 1, want: quality.Fixed,
		},
		"nor a site whose Site allows one try": {
			sign: forbidden, entry: rotating(true), listSize: 1, maxTries: 1, want: quality.Fixed,
		},
	} {
		r := newReplica()
		r.try.Site.Spec = &site.Spec{MaxTries: c.maxTries}
		if c.siteHasWorked {
			serve(r.Store, r.try)
		}

		if got, extra := c.entry.finish(r.NewRotationCheck(r.try, c.sign, c.listSize, start)); got != c.want ||
			extra != c.extra {
			t.Errorf("%s: got the result %v after %d extra requests, want %v after %d",
				name, got, extra, c.want, c.extra)
		}
	}
}

func TestRotationCheck_TestsOnlyTwoEntriesOfAListThatIsBannedAtOnce(t *testing.T) {
	const listSize = 5
	r, tested := newReplica(), 0
	var checks []*judgement.RotationCheck
	for range listSize {
		checks = append(checks, r.NewRotationCheck(r.try, forbidden, listSize, start))
	}

	for _, c := range checks {
		if _, extra := always(forbidden).finish(c); extra > 0 {
			tested++
		}
	}

	if later := r.NewRotationCheck(r.try, forbidden, listSize, start); tested != 2 ||
		later.MayTest() || later.IsOnlyEntry() {
		t.Errorf("%d entries were tested, and the next check is %+v, want two tests and no more", tested, later)
	}
}

func TestRotationCheck_BeginsNoTestOnceNoRequestWaitsForIt(t *testing.T) {
	r := newReplica()
	c := r.NewRotationCheck(r.try, forbidden, 1, start)
	c.StopTesting()
	if _, extra := always(forbidden).finish(c); extra > 0 {
		t.Errorf("the check has sent %d extra requests", extra)
	}
}

func TestRotation_ThatIsOnlyAssumedIsDroppedOnceNewConnectionsAreRejectedToo(t *testing.T) {
	for name, c := range map[string]struct {
		sign         site.Sign
		stillRotates bool
	}{
		"a ban":                            {sign: forbidden},
		"a limit":                          {sign: tooMany},
		"a firewall":                       {sign: site.Reset},
		"a server error meets any address": {sign: site.Sign{Outcome: site.Failed, Name: "500"}, stillRotates: true},
	} {
		v := &vendor{store: newStore()}
		v.store.AcceptRotation(v.newID(), quality.MayRotate, start)
		for range 3 {
			v.reject(v.newID(), rejection(c.sign))
		}
		if got := v.record.Rotates(); got != c.stillRotates {
			t.Errorf("%s: the entry rotates: %t, want %t", name, got, c.stillRotates)
		}
	}
}
