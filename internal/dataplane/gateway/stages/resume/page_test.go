package resume_test

import (
	"bytes"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/send"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/ownership"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
)

// page returns a response without a validator that the retry loop passes on before it is complete.
func page(content []byte) reply {
	return reply{file: content, unfinished: true, field: message.Field{Name: "Content-Type", Value: "text/html"}}
}

func (r reply) with(change func(*reply)) reply {
	change(&r)
	return r
}

// withOtherByteAt returns the small file with one difference.
func withOtherByteAt(position int) []byte {
	changed := slices.Clone(small)
	changed[position]++
	return changed
}

// inTurn gives the replies in order, and then repeats the last reply.
func inTurn(replies ...reply) func(int) reply {
	return func(n int) reply { return replies[min(n, len(replies))-1] }
}

// forEachBreak runs f in simulated time for each way in which the small page can break. whole is
// the same page without the break.
func forEachBreak(t *testing.T, f func(t *testing.T, broken, whole reply)) {
	for _, silent := range []bool{false, true} {
		for _, chunked := range []bool{false, true} {
			t.Run(fmt.Sprintf("silent=%t,chunked=%t", silent, chunked), func(t *testing.T) {
				whole := page(small)
				whole.chunked = chunked
				broken := whole
				broken.cutAfter = cut
				broken.fallsSilent = silent
				synctest.Test(t, func(t *testing.T) {
					began := time.Now()
					f(t, broken, whole)
					if took := time.Since(began); took > 49*time.Second {
						t.Errorf("the body has ended %v of simulated time after its break", took)
					}
				})
			})
		}
	}
}

// wantError checks that the client gets a true beginning of the first response, and then an error.
func (o *origin) wantError(req *pipeline.Request, requests int) {
	o.t.Helper()
	first := o.replies(1)
	if got, err := o.download(req); err == nil || !bytes.Equal(got, first.file[:first.cutAfter]) {
		o.t.Errorf("got %d bytes and the error %v, want the first response as it is", len(got), err)
	}
	if len(o.requests) != requests {
		o.t.Errorf("the site has got %d requests, want %d", len(o.requests), requests)
	}
}

func TestPage_IsCompletedByAResponseWithTheSameBeginning(t *testing.T) {
	forEachBreak(t, func(t *testing.T, broken, whole reply) {
		whole.file = withOtherByteAt(cut)
		o := newOrigin(t, inTurn(broken, whole))
		o.wantDownload(newRequest(), whole.file, 2)
		if again := o.requests[1]; again.Find("Range") != nil ||
			again.Continues != o.tries[0] || again.Reason != send.Resume {
			t.Errorf("the second request has the fields %v and the reason %d, or does not name the broken try",
				again.Fields, again.Reason)
		}
	})
}

func TestPage_IsCompletedAlthoughItsFirstRefetchBreaksToo(t *testing.T) {
	for _, position := range []int{cut / 2, cut * 2} {
		forEachBreak(t, func(t *testing.T, broken, whole reply) {
			second := broken.with(func(r *reply) { r.cutAfter = position })
			newOrigin(t, inTurn(broken, second, whole)).wantDownload(newRequest(), small, 3)
		})
	}
}

func TestPage_EndsWithAnErrorIfItHasChanged(t *testing.T) {
	for name, change := range map[string]func(*reply){
		"its first byte":                func(r *reply) { r.file = withOtherByteAt(0) },
		"the last byte that was passed": func(r *reply) { r.file = withOtherByteAt(cut - 1) },
		"it ends before the break":      func(r *reply) { r.file = small[:cut-1] },
		"its stated length":             func(r *reply) { r.chunked = !r.chunked },
		"its encoding": func(r *reply) {
			r.field = message.Field{Name: "Content-Encoding", Value: "br"}
		},
	} {
		t.Run(name, func(t *testing.T) {
			forEachBreak(t, func(t *testing.T, broken, whole reply) {
				newOrigin(t, inTurn(broken, whole.with(change))).wantError(newRequest(), 2)
			})
		})
	}
}

func TestPage_IsCompletedOnlyWithTheSameCookiesAndValidators(t *testing.T) {
	for _, c := range []struct {
		field, first, second string
		isCompleted          bool
	}{
		{"Set-Cookie", "csrftoken=a", "csrftoken=b", false},
		{
			"Set-Cookie", "csrftoken=a; expires=Mon, 01 Jan 2001 00:00:00 GMT",
			"csrftoken=a; expires=Mon, 01 Jan 2001 00:00:07 GMT", true,
		},
		{"ETag", `W/"1"`, `W/"2"`, false},
		{"ETag", `W/"1"`, `W/"1"`, true},
		{"Last-Modified", "Mon, 01 Jan 2001 00:00:00 GMT", "Mon, 01 Jan 2001 00:00:07 GMT", false},
	} {
		t.Run(c.field+": "+c.second, func(t *testing.T) {
			forEachBreak(t, func(t *testing.T, broken, whole reply) {
				broken.added = message.Field{Name: c.field, Value: c.first}
				whole.added = message.Field{Name: c.field, Value: c.second}
				if o := newOrigin(t, inTurn(broken, whole)); c.isCompleted {
					o.wantDownload(newRequest(), small, 2)
				} else {
					o.wantError(newRequest(), 2)
				}
			})
		})
	}
}

func TestPage_ThatPausesByItselfKeepsItsResponse(t *testing.T) {
	pausing := func(content []byte, pause time.Duration) reply {
		return page(content).with(func(r *reply) {
			r.cutAfter = cut
			r.pause = pause
		})
	}
	for name, c := range map[string]struct {
		first, later reply
		requests     int
	}{
		"a short pause costs no request": {pausing(small, 6*time.Second), page(small), 1},
		"each response pauses":           {pausing(small, 5*time.Minute), pausing(small, 5*time.Minute), 3},
		"each version pauses":            {pausing(small, 5*time.Minute), pausing(otherSmall, 5*time.Minute), 3},
		"another version is prompt":      {pausing(small, 25*time.Second), page(otherSmall), 2},
		"its link works once": {
			pausing(small, 5*time.Minute), page(small).with(func(r *reply) { r.status = http.StatusGone }), 2,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				newOrigin(t, inTurn(c.first, c.later)).wantDownload(newRequest(), small, c.requests)
			})
		})
	}
}

func TestPage_WithCookiesIsNotAtTheSiteTwiceBeforeTenSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		req := newRequest(message.Field{Name: "Cookie", Value: "a=b"})
		req.Traits = ownership.NewHistory().Describe(req.From.Principal, req.Request, time.Now())
		pausing := page(small).with(func(r *reply) {
			r.cutAfter = cut
			r.pause = 9 * time.Second
		})
		newOrigin(t, always(pausing)).wantDownload(req, small, 1)
	})
}

func TestPage_CountsEachRefetchAgainstAStatedMaxTries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOrigin(t, func(n int) reply { return page(small).with(func(r *reply) { r.cutAfter = n * 30_000 }) })
		o.fleet.SetSite(site.Spec{MaxTries: 3})
		if _, err := o.download(newRequest()); err == nil || len(o.requests) != 3 {
			t.Errorf("got the error %v after %d requests, want an error after 3", err, len(o.requests))
		}
	})
}

func TestPage_IsNotFetchedAgainUnlessItWasHeldAndMayGetASecondTry(t *testing.T) {
	for name, change := range map[string]func(*pipeline.Request, *reply){
		"a session":               func(req *pipeline.Request, _ *reply) { req.From.Session = "s" },
		"a repeated URL":          func(req *pipeline.Request, _ *reply) { req.Traits.Repeated = true },
		"a POST":                  func(req *pipeline.Request, _ *reply) { req.Method = http.MethodPost },
		"a pinned request":        func(req *pipeline.Request, _ *reply) { req.From.Pin = "ns/a" },
		"a body that is not held": func(_ *pipeline.Request, r *reply) { r.unfinished = false },
		"a possible stream":       func(_ *pipeline.Request, r *reply) { r.field.Value = "application/x-ndjson" },
		"a page above 2 MiB": func(_ *pipeline.Request, r *reply) {
			r.file = slices.Concat(large, small)
			r.cutAfter = len(large)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				req, broken := newRequest(), page(small)
				broken.chunked = true
				broken.cutAfter = cut
				change(req, &broken)
				newOrigin(t, always(broken)).wantError(req, 1)
			})
		})
	}
}
