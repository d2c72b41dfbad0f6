package cache_test

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/exitstest"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
)

const (
	tag      = `ETag: "1"`
	modified = "Last-Modified: Mon, 01 Jan 1990 00:00:00 GMT"
)

// conditionsOf names the conditions of a request: "tag", "date", "both" or "none".
func conditionsOf(req *pipeline.Request) string {
	switch hasTag, hasDate := req.Find("If-None-Match") != nil, req.Find("If-Modified-Since") != nil; {
	case hasTag && hasDate:
		return "both"
	case hasTag:
		return "tag"
	case hasDate:
		return "date"
	}
	return "none"
}

// file is a script at a site that says of each conditional request that it has not changed.
type file struct {
	fields, notModified []string
	// ignores names the conditions to which the site responds with the whole file.
	ignores string
}

func (f file) respond(req *pipeline.Request) *message.Response {
	if sent := conditionsOf(req); sent == "none" || sent == f.ignores {
		return response("script", f.fields...)
	}
	return notModified(f.notModified...)
}

// visit sends a request for each visitor, which has the form SESSION/COOKIE, and returns what the site
// has seen of them. That is the conditions of each request, or "-" if a visitor has caused none.
func (r *rig) visit(t *testing.T, site func(*pipeline.Request) *message.Response, visitors string) string {
	var all []string
	for visitor := range strings.FieldsSeq(visitors) {
		var seen []string
		r.site = func(req *pipeline.Request) *message.Response {
			seen = append(seen, conditionsOf(req))
			return site(req)
		}

		if body, head := r.send(r.requestOf(visitor)); !strings.HasPrefix(body, "script") ||
			head.Status != http.StatusOK {
			t.Errorf("%s has got %q with %+v", visitor, body, head)
		}
		all = append(all, cmp.Or(strings.Join(seen, "+"), "-"))
	}
	return strings.Join(all, " ")
}

func (r *rig) requestOf(visitor string, lines ...string) *pipeline.Request {
	session, cookie, hasCookie := strings.Cut(visitor, "/")
	if hasCookie && cookie != "" {
		lines = append(lines, "Cookie: "+cookie)
	}
	req := r.request("a", "/app.js", lines...)
	req.From.Session = session
	return req
}

func TestAFileThatIsNotFresh_IsRevalidatedInTheWayThatItsSiteUnderstands(t *testing.T) {
	both := []string{tag, modified}
	for name, c := range map[string]struct {
		file file
		want string
	}{
		"only an ETag":               {file{fields: []string{tag}}, "none tag tag"},
		"only a date":                {file{fields: []string{modified}}, "none date date"},
		"max-age=0":                  {file{fields: []string{tag, "Cache-Control: max-age=0"}}, "none tag tag"},
		"no-cache":                   {file{fields: []string{tag, fresh + ", no-cache"}}, "none tag tag"},
		"an Age beyond the lifetime": {file{fields: []string{tag, fresh, "Age: 601"}}, "none tag -"},
		"a cookie only with the 200": {file{fields: []string{tag, fresh, "Set-Cookie: id=1"}}, "none tag tag"},
		"private":                    {file{fields: []string{tag, "Cache-Control: private"}}, "none none none"},
		"no-store":                   {file{fields: []string{tag, "Cache-Control: no-store"}}, "none none none"},
		"a 304 that says private": {
			file{fields: both, notModified: []string{"Cache-Control: private"}},
			"none both none",
		},
		"no validator":                    {file{fields: []string{"Last-Modified: today"}}, "none none none"},
		"an ETag that matches everything": {file{fields: []string{"ETag: *"}}, "none none none"},
		"a list as the ETag":              {file{fields: []string{tag, `ETag: "2"`}}, "none none none"},
		"the longest ETag": {
			file{fields: []string{"ETag: " + strings.Repeat("x", 256)}},
			"none tag tag",
		},
		"too long an ETag": {
			file{fields: []string{"ETag: " + strings.Repeat("x", 257), modified}},
			"none date date",
		},
		"too large a head": {
			file{fields: []string{tag, "Link: " + strings.Repeat("x", 64<<10)}},
			"none none none",
		},
		"too large a head in the 304": {
			file{fields: both, notModified: []string{"Link: " + strings.Repeat("x", 64<<10)}},
			"none both none",
		},
		"the weak ETag of nginx": {
			file{fields: []string{`ETag: W/"1"`}, notModified: []string{tag}},
			"none tag tag",
		},
		"the ETag of mod_deflate": {
			file{fields: []string{`ETag: "1-gzip"`, modified}, notModified: []string{tag}},
			"none date date",
		},
		"a site that ignores its ETag": {file{fields: both, ignores: "both"}, "none both date"},
		"the same without a date":      {file{fields: []string{tag}, ignores: "tag"}, "none tag tag"},
		"a 304 with another ETag": {
			file{fields: both, notModified: []string{`ETag: "2"`, modified}},
			"none both+none none",
		},
		"a 304 with another date": {
			file{fields: both, notModified: []string{strings.Replace(modified, ":00 ", ":01 ", 1)}},
			"none both+none none",
		},
	} {
		if got := newRig(t, clock.RealClock{}, nil).visit(t, c.file.respond, "a a a"); got != c.want {
			t.Errorf("with %s, the site has seen %q, want %q", name, got, c.want)
		}
	}
}

func TestAValidator_ReachesAnotherVisitorOnlyAfterTwoHaveGotTheSameFile(t *testing.T) {
	same := file{fields: []string{tag}}.respond
	bodyByCookie := func(req *pipeline.Request) *message.Response {
		if conditionsOf(req) != "none" {
			return notModified(tag)
		}
		return response("script for "+req.Find("Cookie").Value, tag)
	}

	tagBySession := func(req *pipeline.Request) *message.Response {
		return file{fields: []string{"ETag: " + req.From.Session}}.respond(req)
	}
	becomesFresh := file{fields: []string{tag}, notModified: []string{fresh}}.respond
	for name, c := range map[string]struct {
		site           func(*pipeline.Request) *message.Response
		visitors, want string
	}{
		"sessions":                            {same, "a a b c", "none tag none tag"},
		"cookies":                             {same, "/1 /1 /2 /3", "none tag none tag"},
		"sessions with their own cookies":     {same, "a/1 b/2 c/3 d", "none none tag tag"},
		"clients with neither":                {same, "/ / /", "none none tag"},
		"one session whose cookies change":    {same, "a a/1 a/2 b/2", "none none tag none"},
		"two sessions with one login":         {same, "a/1 b/1 c/1 c/2", "none none tag none"},
		"a body that depends on the cookie":   {bodyByCookie, "a/1 b/2 c/3 a/1 a/1", "none none none none tag"},
		"an ETag that depends on the session": {tagBySession, "a b c a a", "none none none none tag"},
		"a 304 that makes the file fresh":     {becomesFresh, "a a a b", "none tag - none"},
	} {
		if got := newRig(t, clock.RealClock{}, nil).visit(t, c.site, c.visitors); got != c.want {
			t.Errorf("with %s, the site has seen %q, want %q", name, got, c.want)
		}
	}
}

func TestAChangedFile_ReplacesTheStoredOneAndNeedsTwoVisitorsAgain(t *testing.T) {
	for name, c := range map[string]struct {
		changed file
		want    string
	}{
		"a 200": {file{fields: []string{`ETag: "2"`, modified}, ignores: "both"}, "both none both"},
		"a 304 that does not match": {
			file{fields: []string{`ETag: "2"`, modified}, notModified: []string{`ETag: "2"`}},
			"both+none none both",
		},
	} {
		r := newRig(t, clock.RealClock{}, nil)
		r.visit(t, file{fields: []string{tag, modified}}.respond, "a b")
		if got := r.visit(t, c.changed.respond, "c d e"); got != c.want {
			t.Errorf("after %s, the site has seen %q, want %q", name, got, c.want)
		}
	}
}

func TestARevalidation_HasTheFieldsOfABrowsersOwn(t *testing.T) {
	r := newRig(t, clock.RealClock{}, nil)
	site := file{fields: []string{tag, modified}}
	r.visit(t, site.respond, "a")
	var got []string
	r.site = func(req *pipeline.Request) *message.Response {
		got = linesOf(&req.Head)
		return site.respond(req)
	}

	req := r.requestOf("a", "Pragma: no-cache", "Cache-Control: no-cache")
	req.Fields = append(req.Fields, fieldsOf("priority: u=1")...)
	r.send(req)
	want := []string{
		"Sec-Fetch-Dest: script", `If-None-Match: "1"`,
		"If-Modified-Since: Mon, 01 Jan 1990 00:00:00 GMT", "priority: u=1",
	}
	if !slices.Equal(got, want) {
		t.Errorf("the site has got %q", got)
	}
}

func TestA304_UpdatesTheFieldsThatTheBodyDoesNotDependOn(t *testing.T) {
	r := newRig(t, clock.RealClock{}, nil)
	r.visit(t, file{
		fields: []string{
			"Server: old", "Content-Encoding: gzip", "Vary: Accept-Encoding", "Set-Cookie: id=1", tag,
		},
		notModified: []string{
			"Set-Cookie: id=2", "Link: a", "Content-Length: 0",
			"Content-Encoding: br", "Vary: Origin", "Server: new",
		},
	}.respond, "a")

	_, head := r.send(r.requestOf("a"))
	want := []string{
		"Server: new", "Content-Encoding: gzip", "Vary: Accept-Encoding", tag,
		"Link: a", "Vary: Origin", "Content-Length: 6", "Set-Cookie: id=2",
		"Cache-Status: egress-gateway; fwd=stale; fwd-status=304",
	}
	if got := linesOf(head); !slices.Equal(got, want) {
		t.Errorf("the client has got %q", got)
	}
}

func TestA304ThatAProxyCouldHaveForged_ChangesNothingForOtherRequests(t *testing.T) {
	r := newRig(t, clock.RealClock{}, nil)
	site := file{fields: []string{tag}, notModified: []string{fresh}}
	r.visit(t, site.respond, "a")
	signing := exitstest.Proxy("signing")
	signing.SiteCA = "the vendor's CA"
	r.try = exitstest.NewFleet(signing).Try(t, "", "/")
	if got := r.visit(t, site.respond, "a a"); got != "tag tag" {
		t.Errorf("the site has seen %q", got)
	}
}

// endless is a body that never completes. Streaming it panics.
type endless struct{ message.Body }

func (endless) Peek(int, time.Duration) message.Prefix { return message.Prefix{Content: []byte("x")} }
func (endless) Close()                                 {}

func TestA304WithContent_IsNotReadToItsEnd(t *testing.T) {
	site := func(req *pipeline.Request) *message.Response {
		resp := file{fields: []string{tag}}.respond(req)
		if resp.Status == http.StatusNotModified {
			resp.Body = endless{}
		}
		return resp
	}
	if got := newRig(t, clock.RealClock{}, nil).visit(t, site, "a a"); got != "none tag" {
		t.Errorf("the site has seen %q", got)
	}
}

func TestAFailedRevalidation_ServesNoStoredBodyAndGivesItsRoomBack(t *testing.T) {
	r := newRig(t, clock.RealClock{}, func(fetch int64) *message.Response {
		switch fetch {
		case 1:
			return response("script", tag)
		case 2:
			return &message.Response{
				Status: http.StatusNotFound, Body: &message.Buffer{Content: []byte("gone")},
			}
		}
		return nil
	})

	r.send(r.requestOf("a"))
	used := r.stage.Used()
	for range 2 {
		if body, _ := r.send(r.requestOf("a")); body == "script" || r.stage.Used() != used {
			t.Errorf("the client has got %q, and the cache uses %d bytes instead of %d", body, r.stage.Used(), used)
		}
	}
}

// together sends a request for each of 20 sessions at once to a site that takes a second. It
// returns how many bodies the site has sent, and how many seconds have passed in simulated time.
func (r *rig) together(site func(*pipeline.Request) *message.Response) string {
	var bodies atomic.Int64
	r.site = func(req *pipeline.Request) *message.Response {
		<-time.After(time.Second)
		resp := site(req)
		if resp.Status == http.StatusOK {
			bodies.Add(1)
		}
		return resp
	}

	began := time.Now()
	var clients sync.WaitGroup
	for session := range 20 {
		clients.Go(func() { r.send(r.requestOf(fmt.Sprint(session))) })
	}
	clients.Wait()
	return fmt.Sprint(bodies.Load(), " bodies in ", time.Since(began))
}

func TestSessionsThatStartTogether_WaitOnlyWhileThatSavesABody(t *testing.T) {
	personal := func(req *pipeline.Request) *message.Response { return response(req.From.Session, tag) }
	for name, c := range map[string]struct {
		site func(*pipeline.Request) *message.Response
		want string
	}{
		"shared":   {file{fields: []string{tag}}.respond, "2 bodies in 3s, 0 bodies in 1s"},
		"personal": {personal, "20 bodies in 3s, 20 bodies in 1s"},
		"fresh":    {file{fields: []string{fresh}}.respond, "2 bodies in 2s, 0 bodies in 0s"},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, clock.RealClock{}, nil)
			if got := r.together(c.site) + ", " + r.together(c.site); got != c.want {
				t.Errorf("two rounds for a %s script took %s, want %s", name, got, c.want)
			}
		})
	}
}

func TestAFreshFileThatExpires_IsRevalidatedOnceForAllSessions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, site := newRig(t, clock.RealClock{}, nil), file{fields: []string{tag, fresh}}
		r.visit(t, site.respond, "a")
		<-time.After(time.Hour)
		r.visit(t, site.respond, "b")
		<-time.After(time.Hour)
		if got := r.together(site.respond); got != "0 bodies in 1s" || r.fetches.Load() != 3 {
			t.Errorf("the sessions took %s, and the site has seen %d requests instead of 3", got, r.fetches.Load())
		}
	})
}

func TestANewVersionOfAFreshFile_IsFetchedTwiceForAllSessions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, clock.RealClock{}, nil)
		r.visit(t, file{fields: []string{tag, fresh}}.respond, "a b")
		<-time.After(time.Hour)
		changed := file{fields: []string{`ETag: "2"`, fresh}, ignores: "tag"}
		if got := r.together(changed.respond); got != "2 bodies in 2s" {
			t.Errorf("the sessions took %s", got)
		}
	})
}

func TestEachOrigin_HasItsOwnCopyUntilAPostOutdatesThemAll(t *testing.T) {
	r := newRig(t, clock.RealClock{}, func(fetch int64) *message.Response { return response(fmt.Sprint(fetch), fresh) })
	round := func() (bodies string) {
		for _, origin := range []string{"Origin: https://a.test", "", "Origin: https://b.test"} {
			body, _ := r.send(r.requestOf("a", origin))
			bodies += body
		}
		return bodies + " "
	}
	got := round() + round()
	post := r.requestOf("a", "Origin: https://c.test")
	post.Method = http.MethodPost
	r.send(post)
	if got += round(); got != "123 123 567 " {
		t.Errorf("three rounds have got the fetches %s", got)
	}
}
