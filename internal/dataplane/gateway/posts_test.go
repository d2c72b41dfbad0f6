package gateway_test

import (
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/requestbody"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/memory"
)

func TestPosts_OnlyAQueryThatFitsIsRepeated(t *testing.T) {
	t.Parallel()
	const repeated, once = "200 2", "429 1 rate_limited"
	for name, c := range map[string]struct {
		method, path, namespace string
		size                    int
		chunked, expect         bool
		want                    string
	}{
		"a listed POST":       {method: "POST", path: "/graphql?op=1", size: 100, want: repeated},
		"without a body":      {method: "POST", path: "/graphql", want: repeated},
		"the largest":         {method: "POST", path: "/graphql", size: requestbody.MaxSize, want: repeated},
		"in chunks":           {method: "POST", path: "/graphql", size: 100_000, chunked: true, want: repeated},
		"with an expectation": {method: "POST", path: "/graphql", size: 100, expect: true, want: repeated},
		"a QUERY":             {method: "QUERY", path: "/search", size: 100, want: repeated},
		"too large":           {method: "POST", path: "/graphql", size: requestbody.MaxSize + 1, want: once},
		"too large, in chunks": {
			method: "POST", path: "/graphql", size: 2 * requestbody.MaxSize,
			chunked: true, expect: true, want: once,
		},
		"another path":             {method: "POST", path: "/order", size: 100, want: once},
		"a PUT":                    {method: "PUT", path: "/graphql", size: 100, want: once},
		"another namespace's Site": {method: "POST", path: "/graphql", namespace: "other", size: 100, want: once},
	} {
		t.Run(name, func(t *testing.T) {
			var w *web
			w = newWeb(t, func(rw http.ResponseWriter, v visit) {
				body, _ := io.ReadAll(v.Body)
				if len(w.seen()) == 1 {
					rw.WriteHeader(http.StatusTooManyRequests)
				}
				fmt.Fprintf(rw, "%x", sha256.Sum256(body))
			})
			w.addExits("a", "b")
			w.setSite(site.Spec{Namespace: c.namespace, RepeatablePosts: []string{"/graphql"}})

			client, content := w.startInspector().crawler(""), strings.Repeat("query {}\n", c.size/9+1)[:c.size]
			var body io.Reader = strings.NewReader(content)
			if c.chunked {
				body = io.MultiReader(body)
			}
			if c.expect {
				client.header.Set("Expect", "100-continue")
			}

			got := client.do(c.method, c.path, body)
			w.want("the response", got.String(), c.want)
			w.want("the hash of what has arrived", got.body, fmt.Sprintf("%x", sha256.Sum256([]byte(content))))
		})
	}
}

func TestPosts_AGarbledQueryIsTheClientsFault(t *testing.T) {
	w := newWeb(t, func(_ http.ResponseWriter, v visit) {
		if _, err := io.Copy(io.Discard, v.Body); err == nil {
			t.Error("the site has got a complete body")
		}
	})
	w.addExit("a")
	resp := w.startInspector().openShop().ask("QUERY", "/",
		"Host: shop.test\r\nTransfer-Encoding: chunked\r\n\r\n1\nx\n0\n")
	w.want("the response", resp.Status, "400 http_request_error")
}

func TestPosts_FinishedQueriesLeaveRoomForMore(t *testing.T) {
	var failed atomic.Bool
	w := newWeb(t, func(rw http.ResponseWriter, v visit) {
		io.Copy(io.Discard, v.Body)
		if v.URL.Path == "/last" && !failed.Swap(true) {
			rw.WriteHeader(http.StatusBadGateway)
		}
	})
	w.addExit("a")

	const bodies = 4
	g := w.startInspector(withMemory(memory.Limits{Optional: bodies * requestbody.MaxSize}))
	client, content := g.crawler(""), strings.Repeat("x", requestbody.MaxSize)
	for range bodies {
		client.do("QUERY", "/", strings.NewReader(content))
	}
	w.want("the last query", client.do("QUERY", "/last", strings.NewReader(content)).String(), "200 2")
}
