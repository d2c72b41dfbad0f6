package resume_test

import (
	"bytes"
	"cmp"
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/responsebody"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/send"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
)

// The client gets nothing of a small file until that is complete. It has the beginning of a large
// file when that breaks off.
var (
	small, otherSmall = content(1, 200_000), content(2, 200_000)
	large, otherLarge = content(3, responsebody.MaxSize+1), content(4, responsebody.MaxSize+1)
)

const cut = 70_000

// thenAlways gives the first request a response that breaks off, and all further requests the later
// response.
func thenAlways(first, later reply) func(int) reply {
	first.cutAfter = cut
	return func(n int) reply {
		if n == 1 {
			return first
		}
		return later
	}
}

func always(r reply) func(int) reply { return func(int) reply { return r } }

func TestStage_AsksForTheRestWithAnOverlapAndAwayFromTheBrokenTry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOrigin(t, thenAlways(reply{file: small, tag: `"1"`}, reply{file: small, tag: `"1"`}))
		o.wantDownload(newRequest(), small, 2)
		rest := o.requests[1]
		if got, want := rest.Find("Range").Value+" "+
			rest.Find("If-Range").Value, `bytes=68976-199999 "1"`; got != want {
			t.Errorf("the second request asks for %s, want %s", got, want)
		}
		if rest.Continues != o.tries[0] || rest.Reason != send.Resume {
			t.Errorf("the second request has the reason %d, or does not name the broken try", rest.Reason)
		}
	})
}

func TestStage_JoinsEveryResponseThatHasTheRest(t *testing.T) {
	for name, c := range map[string]struct {
		later    reply
		requests int
	}{
		"a 206":                       {reply{file: large, day: 1}, 2},
		"a 200 of the same version":   {reply{file: large, day: 1, ignores: "Range"}, 2},
		"a 206 without Last-Modified": {reply{file: large, day: 1, omits: "Last-Modified"}, 2},
		"shorter ranges":              {reply{file: large, day: 1, longestRange: 400_000}, 7},
		"ranges that break off too":   {reply{file: large, day: 1, cutAfter: 400_000}, 7},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				newOrigin(t, thenAlways(reply{file: large, day: 1}, c.later)).wantDownload(newRequest(),
					large, c.requests)
			})
		})
	}
}

func TestStage_NeverJoinsWhatDoesNotFit(t *testing.T) {
	for name, later := range map[string]reply{
		"a new version":            {file: otherLarge, tag: `"2"`},
		"a range of a new version": {file: large, tag: `"2"`, ignores: "If-Range"},
		"other bytes":              {file: otherLarge, tag: `"1"`},
		"a 200 with other bytes":   {file: otherLarge, tag: `"1"`, ignores: "Range"},
		"another length":           {file: large[:len(large)-1], tag: `"1"`},
		"a 206 without the ETag":   {file: large, tag: `"1"`, omits: "ETag"},
		"another range":            {file: large, tag: `"1"`, shiftsRange: 30_000},
		"one new byte at a time":   {file: large, tag: `"1"`, cutAfter: 1025},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := newOrigin(t, thenAlways(reply{file: large, tag: `"1"`}, later))
				got, err := o.download(newRequest())
				if err == nil || len(got) < cut || !bytes.HasPrefix(large, got) {
					t.Errorf("got %d bytes and the error %v, want a true beginning and an error", len(got), err)
				}
				if n := len(o.requests); n > site.DefaultMaxTries+1 {
					t.Errorf("the site has got %d requests", n)
				}
			})
		})
	}
}

func TestStage_ReplacesAHeldFileThatCannotBeContinued(t *testing.T) {
	for name, c := range map[string]struct {
		later    reply
		requests int
	}{
		"the file has changed":               {reply{file: otherSmall, tag: `"2"`}, 2},
		"another node has only a date":       {reply{file: small, day: 2}, 2},
		"the site ignores Range":             {reply{file: small, tag: `"1"`, ignores: "Range"}, 2},
		"the site ignores If-Range":          {reply{file: otherSmall, tag: `"2"`, ignores: "If-Range"}, 3},
		"the same validator has other bytes": {reply{file: otherSmall, tag: `"1"`}, 3},
		"the range cannot be satisfied":      {reply{file: []byte("short"), tag: `"1"`}, 3},
		"the ranges are tiny":                {reply{file: small, tag: `"1"`, longestRange: 2000}, 3},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				newOrigin(t, thenAlways(reply{file: small, tag: `"1"`}, c.later)).wantDownload(newRequest(),
					c.later.file, c.requests)
			})
		})
	}
}

func TestStage_KeepsToTheRangeOfTheClient(t *testing.T) {
	for name, c := range map[string]struct {
		later    reply
		requests int
	}{
		"the same version is continued":                  {reply{file: small, tag: `"1"`}, 2},
		"a new version is not passed on as a whole file": {reply{file: otherSmall, tag: `"2"`}, 3},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				req := newRequest(message.Field{Name: "Range", Value: "bytes=1000-99999"})
				newOrigin(t, thenAlways(reply{file: small, tag: `"1"`}, c.later)).wantDownload(req,
					c.later.file[1000:100_000], c.requests)
			})
		})
	}
}

func TestStage_CountsOnlyFruitlessRequestsAgainstAStatedMaxTries(t *testing.T) {
	for name, c := range map[string]struct {
		replies func(int) reply
		arrives bool
	}{
		"each response is cut early": {replies: always(reply{file: small, tag: `"1"`, cutAfter: 2000})},
		"each response is a new version": {
			replies: func(n int) reply { return reply{file: small, tag: fmt.Sprintf(`"%d"`, n), cutAfter: cut} },
		},
		"the site ignores Range": {
			replies: always(reply{file: small, tag: `"1"`, cutAfter: cut, ignores: "Range"}),
		},
		"each response advances the file": {
			replies: always(reply{file: small, tag: `"1"`, cutAfter: 30_000}), arrives: true,
		},
	} {
		for _, maxTries := range []int{2, 3} {
			t.Run(fmt.Sprint(name, " with ", maxTries), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					o := newOrigin(t, c.replies)
					o.fleet.SetSite(site.Spec{MaxTries: maxTries})
					if c.arrives {
						o.wantDownload(newRequest(), small, 7)
						return
					}
					if _, err := o.download(newRequest()); err == nil || len(o.requests) != maxTries {
						t.Errorf("got the error %v after %d requests, want an error after %d",
							err, len(o.requests), maxTries)
					}
				})
			})
		}
	}
}

func TestStage_SendsNothingAgainThatMustReachTheSiteOnce(t *testing.T) {
	for name, c := range map[string]struct {
		tag    string
		site   site.Spec
		change func(*pipeline.Request)
	}{
		"a weak validator":          {tag: `W/"1"`},
		"a Site with one try":       {site: site.Spec{MaxTries: 1}},
		"a Site that streams":       {site: site.Spec{Streaming: true}},
		"a POST":                    {change: func(req *pipeline.Request) { req.Method = http.MethodPost }},
		"a pinned request":          {change: func(req *pipeline.Request) { req.From.Pin = "ns/a" }},
		"a request without inspect": {change: func(req *pipeline.Request) { req.Inspected = false }},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				file := reply{file: small, tag: cmp.Or(c.tag, `"1"`)}
				o, req := newOrigin(t, thenAlways(file, file)), newRequest()
				o.fleet.SetSite(c.site)
				if c.change != nil {
					c.change(req)
				}

				if got, err := o.download(req); err == nil || !bytes.Equal(got, small[:cut]) || len(o.requests) != 1 {
					t.Errorf("got %d bytes and the error %v after %d requests, want the first response as it is",
						len(got), err, len(o.requests))
				}
			})
		})
	}
}

func TestStage_ContinuesASilentFileAndOverlapsNoRequestsOfASession(t *testing.T) {
	for name, c := range map[string]struct {
		session  string
		mostOpen int
	}{
		"an ordinary request gets a try beside the silent one": {mostOpen: 2},
		"the silent try of a session is cut first":             {session: "s", mostOpen: 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o, req := newOrigin(t, thenAlways(reply{file: small, tag: `"1"`, fallsSilent: true},
					reply{file: small, tag: `"1"`})), newRequest()
				req.From.Session = c.session
				o.wantDownload(req, small, 2)
				if o.mostOpen != c.mostOpen {
					t.Errorf("the site had %d requests at once, want %d", o.mostOpen, c.mostOpen)
				}
			})
		})
	}
}
