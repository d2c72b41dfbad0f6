package gateway_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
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
	file := longPage(1)
	for name, c := range map[string]struct {
		tag  string
		rest func(http.ResponseWriter, visit)
	}{
		"a new version":      {`"1"`, func(w http.ResponseWriter, v visit) { serveFile(w, v, `"2"`, longPage(2)) }},
		"a weak validator":   {`W/"1"`, func(w http.ResponseWriter, v visit) { serveFile(w, v, `W/"1"`, file) }},
		"other bytes":        {`"1"`, func(w http.ResponseWriter, v visit) { serveFile(w, v, `"1"`, longPage(2)) }},
		"another length":     {`"1"`, func(w http.ResponseWriter, v visit) { serveFile(w, v, `"1"`, file+"more") }},
		"one byte at a time": {`"1"`, func(w http.ResponseWriter, v visit) { serveFile(cutAfter(1025, w), v, `"1"`, file) }},
		"another range": {`"1"`, func(w http.ResponseWriter, v visit) {
			v.Header.Set("Range", "bytes=5-")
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
			resp, err := g.crawler(parameters).Get("https://shop.test/")
			w.must(err)
			file := inBackground(func() string { return text(resp) })
			w.advanceUntil(stopped, 7*time.Second, "the rest is asked for", func() bool { return w.count("/") > 1 })
			if eventually.Receive(t, "the file", file) != longPage(1) {
				t.Error("the file differs")
			}
		})
	}
}
