package gateway_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/responsebody"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// breakingWriter calls then once it has sent so many bytes of a longer body.
type breakingWriter struct {
	http.ResponseWriter
	left int
	then func()
}

func (w *breakingWriter) Write(p []byte) (int, error) {
	if len(p) > w.left {
		sendPart(w.ResponseWriter, string(p[:w.left]))
		w.then()
		panic(http.ErrAbortHandler)
	}
	w.left -= len(p)
	return w.ResponseWriter.Write(p)
}

func cutAfter(n int, w http.ResponseWriter) http.ResponseWriter {
	return &breakingWriter{w, n, func() {}}
}

func serveFile(w http.ResponseWriter, v visit, tag, content string) {
	w.Header().Set("ETag", tag)
	http.ServeContent(w, v.Request, "file.txt", time.Time{}, strings.NewReader(content))
}

// serveDated serves a file whose only validator is the day of its last change.
func serveDated(w http.ResponseWriter, v visit, day int, content string) {
	http.ServeContent(w, v.Request, "file.txt", time.Date(2020, time.January, day, 0, 0, 0, 0, time.UTC), strings.NewReader(content))
}

// undatedWriter leaves Last-Modified out of a 206, as RFC 9110 recommends after If-Range.
type undatedWriter struct{ http.ResponseWriter }

func (w undatedWriter) WriteHeader(status int) {
	if status == http.StatusPartialContent {
		w.Header().Del("Last-Modified")
	}
	w.ResponseWriter.WriteHeader(status)
}

// shortenRange makes the site send at most n bytes of the range that v asks for.
func shortenRange(v visit, n int) {
	var first, last int
	if _, err := fmt.Sscanf(v.Header.Get("Range"), "bytes=%d-%d", &first, &last); err == nil {
		v.Header.Set("Range", fmt.Sprintf("bytes=%d-%d", first, min(last, first+n-1)))
	}
}

// newCountingWeb tells respond the number of each request, from 1 on.
func newCountingWeb(t *testing.T, respond func(w http.ResponseWriter, v visit, n int)) *web {
	var requests atomic.Int32
	return newWeb(t, func(w http.ResponseWriter, v visit) { respond(w, v, int(requests.Add(1))) })
}

// largeFile is too long to be held, so the client has its beginning when it breaks off.
func largeFile(version int) string {
	return strings.Repeat(longPage(version), responsebody.MaxSize/len(longPage(version))+1)
}

func TestResume_AHeldFileThatCannotBeResumedArrivesWhole(t *testing.T) {
	older, newer := longPage(1), longPage(2)+"more"
	for name, c := range map[string]struct {
		later    func(http.ResponseWriter, visit)
		want     string
		requests int
	}{
		"the file has changed":          {func(w http.ResponseWriter, v visit) { serveFile(w, v, `"2"`, newer) }, newer, 2},
		"another node has another date": {func(w http.ResponseWriter, v visit) { serveDated(w, v, 2, older) }, older, 2},
		"the new version has no length": {func(w http.ResponseWriter, _ visit) { sendPart(w, newer) }, newer, 2},
		"the site ignores Range": {func(w http.ResponseWriter, v visit) {
			v.Header.Del("Range")
			serveFile(w, v, `"1"`, older)
		}, older, 2},
		"the site ignores If-Range": {func(w http.ResponseWriter, v visit) {
			v.Header.Del("If-Range")
			serveFile(w, v, `"2"`, newer)
		}, newer, 3},
		"the same validator has other bytes": {func(w http.ResponseWriter, v visit) { serveFile(w, v, `"1"`, longPage(2)) }, longPage(2), 3},
		"the range cannot be satisfied":      {func(w http.ResponseWriter, v visit) { serveFile(w, v, `"1"`, "short") }, "short", 3},
		"the ranges are tiny": {func(w http.ResponseWriter, v visit) {
			shortenRange(v, 2000)
			serveFile(w, v, `"1"`, older)
		}, older, 3},
	} {
		t.Run(name, func(t *testing.T) {
			onEveryPath(t, func(t *testing.T, p path) {
				w := newCountingWeb(t, func(w http.ResponseWriter, v visit, n int) {
					if n == 1 {
						serveFile(cutAfter(70_000, w), v, `"1"`, older)
						return
					}
					c.later(w, v)
				})
				w.addExit("a", p.scheme)
				got := w.startInspector().crawler(p.parameters).get(p.site + "/")
				if got.body != c.want {
					t.Errorf("got %d bytes that are not the expected version", len(got.body))
				}
				w.want("the status and the tries", got.String(), fmt.Sprint("200 ", c.requests))
				w.want("the requests", fmt.Sprint(w.count("/")), fmt.Sprint(c.requests))
				if tries := w.history("/"); !strings.HasPrefix(tries, "http_response_incomplete, resumed") || !strings.HasSuffix(tries, "ok: ok") {
					t.Errorf("the tries are %s", tries)
				}
			})
		})
	}
}

func TestResume_ANewVersionThatBreaksOffIsCompletedToo(t *testing.T) {
	for name, c := range map[string]struct{ tag, tries string }{
		"by resuming":  {`"2"`, "http_response_incomplete, resumed http_response_incomplete, resumed ok: ok"},
		"by repeating": {`W/"2"`, "http_response_incomplete, resumed http_response_incomplete, ok: ok"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newCountingWeb(t, func(w http.ResponseWriter, v visit, n int) {
				switch n {
				case 1:
					serveFile(cutAfter(70_000, w), v, `"1"`, longPage(1))
				case 2:
					serveFile(cutAfter(70_000, w), v, c.tag, longPage(2))
				default:
					serveFile(w, v, c.tag, longPage(2))
				}
			})
			w.addExit("a")
			if w.startInspector().crawler("").get("/").body != longPage(2) {
				t.Error("the file is not the second version")
			}
			w.want("the tries", w.history("/"), c.tries)
		})
	}
}

func TestResume_AClientsOwnRangeIsNotReplacedByTheWholeFile(t *testing.T) {
	w := newCountingWeb(t, func(w http.ResponseWriter, v visit, n int) {
		if n == 1 {
			w = cutAfter(70_000, w)
		}
		version := min(n, 2)
		serveFile(w, v, fmt.Sprintf(`"%d"`, version), longPage(version))
	})
	w.addExit("a")
	c := w.startInspector().crawler("")
	c.header.Set("Range", "bytes=1000-99999")
	if got := c.get("/"); got.body != longPage(2)[1000:100_000] {
		t.Errorf("got the status %d and %d bytes that are not the range of the second version", got.StatusCode, len(got.body))
	}
}

func TestResume_AcceptsEveryResponseThatHasTheRest(t *testing.T) {
	file := largeFile(1)
	for name, c := range map[string]struct {
		change   func(http.ResponseWriter, visit) http.ResponseWriter
		requests int
	}{
		"a 200 of the same version": {func(w http.ResponseWriter, v visit) http.ResponseWriter {
			v.Header.Del("Range")
			return w
		}, 2},
		"a shorter 206": {func(w http.ResponseWriter, v visit) http.ResponseWriter {
			shortenRange(v, 400_000)
			return w
		}, 7},
		"a 206 without Last-Modified": {func(w http.ResponseWriter, _ visit) http.ResponseWriter { return undatedWriter{w} }, 2},
	} {
		t.Run(name, func(t *testing.T) {
			w := newCountingWeb(t, func(w http.ResponseWriter, v visit, n int) {
				if n == 1 {
					w = cutAfter(70_000, w)
				}
				serveDated(c.change(w, v), v, 1, file)
			})
			w.addExit("a")
			if w.startInspector().crawler("").get("/").body != file {
				t.Error("the file differs")
			}
			w.want("the requests", fmt.Sprint(w.count("/")), fmt.Sprint(c.requests))
		})
	}
}

func TestResume_AStatedMaxTriesBoundsAllFruitlessRequests(t *testing.T) {
	for name, respond := range map[string]func(w http.ResponseWriter, v visit, n int){
		"each response is a new version": func(w http.ResponseWriter, v visit, n int) {
			serveFile(cutAfter(70_000, w), v, fmt.Sprintf(`"%d"`, n), longPage(n))
		},
		"each range is of a new version": func(w http.ResponseWriter, v visit, n int) {
			v.Header.Del("If-Range")
			serveFile(cutAfter(70_000, w), v, fmt.Sprintf(`"%d"`, n), longPage(n))
		},
		"each response is cut early": func(w http.ResponseWriter, v visit, _ int) { serveFile(cutAfter(2000, w), v, `"1"`, longPage(1)) },
		"the site ignores Range": func(w http.ResponseWriter, v visit, _ int) {
			v.Header.Del("Range")
			serveFile(cutAfter(70_000, w), v, `"1"`, longPage(1))
		},
		"the retry loop has had a try": func(w http.ResponseWriter, v visit, n int) {
			if n == 1 {
				serveFile(cutAfter(2000, w), v, `"1"`, longPage(1)[:5000])
				return
			}
			serveFile(cutAfter(2000, w), v, `"2"`, longPage(2))
		},
	} {
		for _, maxTries := range []int{2, 3} {
			t.Run(fmt.Sprint(name, " with ", maxTries), func(t *testing.T) {
				w := newCountingWeb(t, respond)
				w.addExits("a", "b")
				w.setSite(site.Spec{MaxTries: maxTries})
				if got := w.startInspector().crawler("").fetch(t.Context(), "https://shop.test/"); got.err == nil {
					t.Error("the body has ended as if it were whole")
				}
				w.want("the requests", fmt.Sprint(w.count("/")), fmt.Sprint(maxTries))
			})
		}
	}
}

func TestResume_ABodyThatIsAlwaysCutArrivesDespiteAStatedMaxTries(t *testing.T) {
	file := largeFile(1)[:1_500_000]
	for _, kind := range []string{"application/json", "text/html"} {
		t.Run(kind, func(t *testing.T) {
			w := newWeb(t, func(w http.ResponseWriter, v visit) {
				w.Header().Set("Content-Type", kind)
				serveFile(cutAfter(300_000, w), v, `"1"`, file)
			})
			w.addExit("a")
			w.setSite(site.Spec{MaxTries: 2})
			if w.startInspector().crawler("").get("/").body != file {
				t.Error("the file differs")
			}
		})
	}
}

// newPausingWeb serves a file that pauses after its beginning until finish is closed.
func newPausingWeb(t *testing.T, finish <-chan struct{}) *web {
	return newWeb(t, func(w http.ResponseWriter, v visit) {
		file := longPage(1)
		w.Header().Set("Accept-Ranges", "bytes")
		w.Header().Set("ETag", `"1"`)
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Content-Length", fmt.Sprint(len(file)))
		sendPart(w, file[:70_000])
		select {
		case <-finish:
			io.WriteString(w, file[70_000:])
		case <-v.Context().Done():
		}
	})
}

func TestResume_AFileThatPausesIsPassedOnAndStaysWhole(t *testing.T) {
	finish := make(chan struct{})
	w := newPausingWeb(t, finish)
	w.addExit("a")
	g, stopped := w.startStoppedInspector()
	shop := g.openShop()
	head := inBackground(func() *http.Response { return shop.ask("GET", "/", "Host: shop.test\r\n") })
	w.advanceUntil(stopped, responsebody.LongestHold, "the file begins", func() bool { return len(head) > 0 })
	close(finish)
	if text(<-head) != longPage(1) {
		t.Error("the file is not whole")
	}
}

func TestResume_AClientThatLeavesEndsTheHold(t *testing.T) {
	w := newPausingWeb(t, nil)
	w.addExit("a")
	g := w.startInspector()
	ctx, leave := context.WithCancel(t.Context())
	result := inBackground(func() fetched { return g.crawler(",session=s").fetch(ctx, "https://shop.test/") })
	eventually.True(t, "the request arrives", func() bool { return w.count("/") == 1 })
	leave()
	eventually.Receive(t, "the client has left", result)
	if tries := w.history("/"); !strings.HasSuffix(tries, ": client_left") {
		t.Errorf("the tries are %s", tries)
	}
	w.want("the requests", fmt.Sprint(w.count("/")), "1")
}

func TestResume_AHeldFileThatFallsSilentIsReplacedByANewVersion(t *testing.T) {
	w := newCountingWeb(t, func(w http.ResponseWriter, v visit, n int) {
		if n == 1 {
			w = &breakingWriter{w, 70_000, func() { <-v.Context().Done() }}
		}
		serveFile(w, v, fmt.Sprintf(`"%d"`, n), longPage(n))
	})
	w.addExit("a")
	g, stopped := w.startStoppedInspector()
	file := inBackground(func() fetched { return g.crawler("").fetch(t.Context(), "https://shop.test/") })
	w.advanceUntil(stopped, 0, "the rest is asked for", func() bool { return w.count("/") > 1 })
	if got := eventually.Receive(t, "the file", file); got.body != longPage(2) {
		t.Errorf("got %d bytes and the error %v, want the second version", len(got.body), got.err)
	}
}

func TestResume_AFileSurvivesMoreCutsThanMaxTries(t *testing.T) {
	file := longPage(1) + longPage(2) + longPage(3)
	onEveryPath(t, func(t *testing.T, p path) {
		w := newWeb(t, func(w http.ResponseWriter, v visit) { serveFile(cutAfter(80_000, w), v, `"1"`, file) })
		w.addExit("a", p.scheme)
		c := w.startInspector().crawler(p.parameters)
		if c.get(p.site+"/").body != file {
			t.Error("the file differs")
		}
		if tries := w.history("/"); !strings.HasSuffix(tries, "resumed http_response_incomplete, resumed ok: ok") {
			t.Errorf("the tries are %s", tries)
		}
		c.header.Set("Range", "bytes=1000-299999")
		if c.get(p.site+"/").body != file[1000:300_000] {
			t.Error("the client's own range differs")
		}
	})
}

func TestResume_NeverJoinsWhatDoesNotFit(t *testing.T) {
	file := largeFile(1)
	for name, c := range map[string]struct {
		tag  string
		rest func(http.ResponseWriter, visit)
	}{
		"a new version":      {`"1"`, func(w http.ResponseWriter, v visit) { serveFile(w, v, `"2"`, largeFile(2)) }},
		"a weak validator":   {`W/"1"`, func(w http.ResponseWriter, v visit) { serveFile(w, v, `W/"1"`, file) }},
		"other bytes":        {`"1"`, func(w http.ResponseWriter, v visit) { serveFile(w, v, `"1"`, largeFile(2)) }},
		"another length":     {`"1"`, func(w http.ResponseWriter, v visit) { serveFile(w, v, `"1"`, file+"more") }},
		"one byte at a time": {`"1"`, func(w http.ResponseWriter, v visit) { serveFile(cutAfter(1025, w), v, `"1"`, file) }},
		"a 200 with other bytes": {`"1"`, func(w http.ResponseWriter, v visit) {
			v.Header.Del("Range")
			serveFile(w, v, `"1"`, largeFile(2))
		}},
		"a 206 without the ETag": {`"1"`, func(w http.ResponseWriter, v visit) {
			v.Header.Del("If-Range")
			serveDated(undatedWriter{w}, v, 1, file)
		}},
		"another range": {`"1"`, func(w http.ResponseWriter, v visit) {
			v.Header.Set("Range", "bytes=100000-")
			serveFile(w, v, `"1"`, file)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, func(w http.ResponseWriter, v visit) {
				if v.Header.Get("Range") != "" {
					c.rest(w, v)
					return
				}
				serveFile(cutAfter(70_000, w), v, c.tag, file)
			})
			w.addExit("a")
			got := w.startInspector().crawler("").fetch(t.Context(), "https://shop.test/")
			if got.err == nil || !strings.HasPrefix(file, got.body) {
				t.Errorf("got %d bytes and the error %v, want a true beginning and an error", len(got.body), got.err)
			}
			if n := w.count("/"); n > site.DefaultMaxTries+1 {
				t.Errorf("the site has got %d requests", n)
			}
		})
	}
}

func TestResume_ContinuesAFileThatFallsSilent(t *testing.T) {
	for name, parameters := range map[string]string{"beside the first try": "", "after it in a session": ",session=s"} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, func(w http.ResponseWriter, v visit) {
				if v.Header.Get("Range") == "" {
					w = &breakingWriter{w, 70_000, func() { <-v.Context().Done() }}
				}
				serveFile(w, v, `"1"`, longPage(1))
			})
			w.addExit("a")
			g, stopped := w.startStoppedInspector()
			file := inBackground(func() fetched { return g.crawler(parameters).fetch(t.Context(), "https://shop.test/") })
			w.advanceUntil(stopped, 7*time.Second, "the rest is asked for", func() bool { return w.count("/") > 1 })
			if eventually.Receive(t, "the file", file).body != longPage(1) {
				t.Error("the file differs")
			}
		})
	}
}
