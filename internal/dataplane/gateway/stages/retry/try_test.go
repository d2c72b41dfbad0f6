package retry_test

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
)

var ofAnotherSite = withFields("Sec-Fetch-Site: cross-site", "Sec-Fetch-Dest: empty")

func TestRepeat_ARequestWithABodyIsSentAgainOnlyIfItIsAQuery(t *testing.T) {
	const repeated, once = "a connection_terminated, b ok 200 -> 200", "a connection_terminated -> connection_terminated"
	listed, replies := site.Spec{RepeatablePosts: []string{pagePath}}, []reply{reset, served}
	post := withBody(http.MethodPost)
	checkTrips(t, map[string]trip{
		"a POST that the Site lists": {site: listed, options: []option{post}, replies: replies, want: repeated},
		"a QUERY":                    {options: []option{withBody("QUERY")}, replies: replies, want: repeated},
		"not any other POST":         {options: []option{post}, replies: replies, want: once},
		"nor a PUT": {
			site: listed, options: []option{withBody(http.MethodPut)}, replies: replies, want: once,
		},
		"nor another site's beacon": {
			site: listed, options: []option{post, ofAnotherSite}, replies: replies, want: once,
		},
		"nor a pinned QUERY": {
			options: []option{withBody("QUERY"), pinned}, replies: []reply{reset.overOldConnection(), served},
			want: "a upstream_failed -> upstream_failed",
		},
		"nor a plain POST": {
			site: listed, options: []option{post, uninspected}, replies: replies,
			want: "a upstream_failed -> upstream_failed",
		},
	})
}

func TestSecondTry_JoinsASilentTryOnlyIfTheSiteMayGetTheRequestTwice(t *testing.T) {
	const alone = "a ok 200 -> 200"
	slowFirst := []reply{served.after(8 * time.Second), served}
	checkTrips(t, map[string]trip{
		"a page": {replies: slowFirst, want: "a overtaken, b ok 200 -> 200"},
		"not a plain GET": {
			options: []option{uninspected}, replies: slowFirst, want: "a relayed 200 -> 200",
		},
		"nor a POST":                 {options: []option{withBody(http.MethodPost)}, replies: slowFirst, want: alone},
		"nor a pinned request":       {options: []option{pinned}, replies: slowFirst, want: alone},
		"nor at a site that streams": {site: site.Spec{Streaming: true}, replies: slowFirst, want: alone},
	})
}

func TestSecondTry_ASilentRequestIsCutOnlyIfItCanBeSentAgain(t *testing.T) {
	const waits = "a ok 200 -> 200"
	slow := served.after(5 * time.Minute)
	checkTrips(t, map[string]trip{
		"a page whose second tries have failed": {
			hasWorked: true, replies: []reply{slow, reset, reset, reset, served},
			want: "b connection_terminated, a connection_terminated, b connection_terminated, a upstream_failed, a ok 200 -> 200",
		},
		"not without a try left of a stated maxTries": {
			hasWorked: true, site: site.Spec{MaxTries: 2},
			replies: []reply{slow, reset}, want: "b connection_terminated, " + waits,
		},
		"nor with credentials, which must not be at the site twice": {
			hasWorked: true, options: []option{withFields("Authorization: Bearer x")},
			replies: []reply{slow}, want: waits,
		},
	})
}

func TestWait_IsShortForWhatAPageWorksWithout(t *testing.T) {
	// only the purpose counts, because a script may need the file
	asPicture := func(r *pipeline.Request) { r.Path += ".png" }
	for purpose, waits := range map[string]bool{
		"image": false, "font": false, "video": false, "script": true, "empty": true,
	} {
		got := trip{
			proxies: onlyProxy, hasWorked: true, options: []option{asPicture, withFields("Sec-Fetch-Dest: " + purpose)},
			replies: []reply{status(http.StatusTooManyRequests, "Retry-After: 30"), served},
		}.run(t)
		if (got.end == "200") != waits {
			t.Errorf("%s: got %s, want the request to outwait the limit: %t", purpose, got, waits)
		}
	}
}

func TestRepeat_EndsWhenTheCrawlerHasClosedItsConnection(t *testing.T) {
	replies := []reply{status(503), served}
	checkTrips(t, map[string]trip{
		"a crawler that waits":        {replies: replies, want: "a failed 503, b ok 200 -> 200"},
		"a crawler that has given up": {options: []option{abandoned}, replies: replies, want: "a failed 503 -> 503"},
	})
}

func TestRecord_EachTryHasItsClassAndItsTimes(t *testing.T) {
	limited := status(http.StatusTooManyRequests, "Retry-After: 7").after(200 * time.Millisecond)
	o := trip{proxies: onlyProxy, hasWorked: true, replies: []reply{limited, reset.overOldConnection(), served}}.run(t)

	var got []string
	for _, try := range o.tries {
		got = append(got, fmt.Sprintf("%s: waited %d, began %d, took %d, told %d",
			try.Class, try.Waited, try.Began, try.Took, try.RetryAfter))
	}
	want := []string{
		"open: waited 0, began 0, took 200, told 7000",
		"not_sent: waited 7000, began 7200, took 0, told 0",
		"url: waited 1000, began 8200, took 0, told 0",
	}
	if !slices.Equal(got, want) {
		t.Errorf("\n got %q\nwant %q", got, want)
	}
}
