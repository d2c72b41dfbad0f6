package gateway_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/responsebody"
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
	t.Parallel()
	older, newer := longPage(1), longPage(2)+"more"
	for name, c := range map[string]struct {
		later    func(http.ResponseWriter, visit)
		want     string
		requests int
	}{
		"the file has changed": {
			func(w http.ResponseWriter, v visit) { serveFile(w, v, `"2"`, newer) }, newer, 2,
		},
		"the new version has no length": {func(w http.ResponseWriter, _ visit) { sendPart(w, newer) }, newer, 2},
		"the site ignores If-Range": {func(w http.ResponseWriter, v visit) {
			v.Header.Del("If-Range")
			serveFile(w, v, `"2"`, newer)
		}, newer, 3},
		"the same validator has other bytes": {
			func(w http.ResponseWriter, v visit) { serveFile(w, v, `"1"`, longPage(2)) }, longPage(2), 3,
		},
		"the range cannot be satisfied": {
			func(w http.ResponseWriter, v visit) { serveFile(w, v, `"1"`, "short") }, "short", 3,
		},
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
				if tries := w.history("/"); !strings.HasPrefix(tries, "http_response_incomplete, resumed") ||
					!strings.HasSuffix(tries, "ok: ok") {
					t.Errorf("the tries are %s", tries)
				}
			})
		})
	}
}

func TestResume_ANewVersionThatBreaksOffIsCompletedToo(t *testing.T) {
	t.Parallel()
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

func TestResume_AStatedMaxTriesBoundsAllFruitlessRequests(t *testing.T) {
	t.Parallel()
	for name, respond := range map[string]func(w http.ResponseWriter, v visit, n int){
		"each response is a new version": func(w http.ResponseWriter, v visit, n int) {
			serveFile(cutAfter(70_000, w), v, fmt.Sprintf(`"%d"`, n), longPage(n))
		},
		"each range is of a new version": func(w http.ResponseWriter, v visit, n int) {
			v.Header.Del("If-Range")
			serveFile(cutAfter(70_000, w), v, fmt.Sprintf(`"%d"`, n), longPage(n))
		},
		"each response is cut early": func(w http.ResponseWriter, v visit, _ int) {
			serveFile(cutAfter(2000, w), v, `"1"`, longPage(1))
		},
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
	t.Parallel()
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
	t.Parallel()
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
	t.Parallel()
	file := largeFile(1)
	for name, rest := range map[string]func(http.ResponseWriter, visit){
		"a new version": func(w http.ResponseWriter, v visit) { serveFile(w, v, `"2"`, largeFile(2)) },
		"other bytes":   func(w http.ResponseWriter, v visit) { serveFile(w, v, `"1"`, largeFile(2)) },
	} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, func(w http.ResponseWriter, v visit) {
				if v.Header.Get("Range") != "" {
					rest(w, v)
					return
				}
				serveFile(cutAfter(70_000, w), v, `"1"`, file)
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
	t.Parallel()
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
			file := inBackground(func() fetched {
				return g.crawler(parameters).fetch(t.Context(), "https://shop.test/")
			})
			// A first response that is late on a busy machine gets a second try, which asks for the whole file.
			w.advanceUntil(stopped, 7*time.Second, "the rest is asked for", func() bool {
				return slices.ContainsFunc(w.seen(), func(v visit) bool { return v.Header.Get("Range") != "" })
			})
			if eventually.Receive(t, "the file", file).body != longPage(1) {
				t.Error("the file differs")
			}
		})
	}
}
