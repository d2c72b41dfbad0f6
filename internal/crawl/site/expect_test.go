package site

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

var expecting = Site{Spec: &Spec{
	Rules:  []Rule{{Match{PathPrefix: "/free"}, OK}},
	Expect: []ExpectedText{{Text: "<footer"}, {Text: "price", PathPrefix: "/book/"}},
}}

// checkExpected returns the rule that a page breaks, "has" if it has its texts, or "" if it is not
// judged.
func checkExpected(line string, response *message.Head, body []byte, complete bool) string {
	method, path, _ := strings.Cut(line, " ")
	var s Summary
	s.Classification, s.Sign = expecting.classify(path, response, func() []byte { return body })
	req := &message.Request{Method: method, Path: path}

	s = expecting.CheckExpected(s, req, response, func() message.Prefix {
		return message.Prefix{Content: body, Complete: complete}
	})
	switch {
	case s.Has != 0:
		return "has"
	case s.Lacks != 0:
		return s.Rule
	}
	return ""
}

func TestExpect_JudgesOnlyPages(t *testing.T) {
	for _, c := range []struct {
		request    string
		response   *message.Head
		body, want string
	}{
		{"GET /", head(200, htmlType), "<footer>", "has"},
		{"GET /", head(200, htmlType), "<FOOTER>", "expect '<footer'"},
		{"GET /", head(202, htmlType), "", "expect '<footer'"},
		{"GET /book/1", head(200, htmlType), "<footer>", "expect 'price'"},
		{"GET /book/1", head(200, htmlType), "price<footer>", "has"},
		{"GET /free", head(200, htmlType), "", ""},
		{"GET /robots.txt", head(200, htmlType), "", ""},
		{"HEAD /", head(200, htmlType), "", ""},
		{"GET /", head(200, "Content-Type: image/png"), "", ""},
		{"GET /", head(200, htmlType, "Content-Encoding: dcb"), "unreadable", ""},
		{"GET /", head(206, htmlType), "", ""},
		{"GET /", head(302, htmlType), "", ""},
		{"GET /", head(404, htmlType), "", ""},
	} {
		if got := checkExpected(c.request, c.response, []byte(c.body), true); got != c.want {
			t.Errorf("%s, %d %v %q: got %q, want %q",
				c.request, c.response.Status, c.response.Fields, c.body, got, c.want)
		}
	}
}

func TestExpect_OnlyAWholeBodyLacksAText(t *testing.T) {
	long := bytes.Repeat(page(300<<10), 2) // its second half refers back further than the window of the rules
	for _, c := range codings {
		without := c.encode(long)
		for name, body := range map[string]struct {
			sent     []byte
			complete bool
			want     string
		}{
			"at the end":     {c.encode(slices.Concat(long, []byte("<footer>"))), true, "has"},
			"missing":        {without, true, "expect '<footer'"},
			"still arriving": {without, false, ""},
			"cut":            {without[:len(without)/2], true, ""},
			"a bomb":         {c.encode(make([]byte, 5<<20)), true, ""},
		} {
			if got := checkExpected("GET /", head(200, htmlType, "Content-Encoding: "+c.header),
				body.sent, body.complete); got != body.want {
				t.Errorf("%s, %s: got %q, want %q", c.name, name, got, body.want)
			}
		}
	}
}

func TestDecodeWhole_NoCutStreamIsWhole(t *testing.T) {
	content := page(200)
	for _, c := range codings {
		sent := c.encode(content)
		for cut := 1; cut < len(sent); cut++ {
			if got, whole := decodeWhole(head(200, "Content-Encoding: "+c.header), sent[:cut], 1<<10); whole &&
				!bytes.Equal(got, content) {
				t.Errorf("%s: %d of %d bytes count as whole", c.name, cut, len(sent))
			}
		}
	}
}

func FuzzExpect(f *testing.F) {
	for _, c := range codings {
		f.Add(c.header, c.encode([]byte("a <footer>")))
	}
	f.Fuzz(func(t *testing.T, encoding string, body []byte) {
		if got := checkExpected("GET /", head(200, htmlType, "Content-Encoding: "+encoding), body, false); got != "" &&
			got != "has" {
			t.Errorf("an incomplete body breaks %s", got)
		}
	})
}

func TestExpect_JudgesDataOnlyBelowAPath(t *testing.T) {
	const jsonType, lacks = "Content-Type: application/json", "expect 'price'"
	withBody := func(status int, fields ...string) *message.Head {
		h := head(status, fields...)
		h.Length = message.Chunked
		return h
	}
	for _, c := range []struct {
		request    string
		response   *message.Head
		body, want string
	}{
		{"GET /book/1", withBody(200, jsonType), `{"price":1}`, "has"},
		{"GET /book/1", withBody(200, jsonType), `{}`, lacks},
		{"POST /book/1", withBody(200, "Content-Type: application/vnd.api+json; charset=utf-8"), `{}`, lacks},
		{"GET /book/1", withBody(200, "Content-Type: text/plain"), "no", lacks},
		{"GET /book/1", withBody(200), "", lacks},
		{"GET /book/1", head(204), "", lacks},
		{"GET /other", withBody(200, jsonType), `{}`, ""},
		{"GET /other", head(204), "", ""},
		{"OPTIONS /book/1", head(204), "", ""},
		{"GET /book/1", withBody(200), "untyped", ""},
		{"GET /book/1", withBody(200, "Content-Type: text/event-stream"), "data: 1", ""},
		{"GET /book/1", withBody(200, "Content-Type: application/x-ndjson"), "{}", ""},
		{"GET /book/1", withBody(200, "Content-Type: application/pdf"), "%PDF", ""},
		{"GET /book/1", withBody(404, jsonType), `{}`, ""},
	} {
		if got := checkExpected(c.request, c.response, []byte(c.body), true); got != c.want {
			t.Errorf("%s, %d %v %q: got %q, want %q", c.request, c.response.Status, c.response.Fields, c.body, got, c.want)
		}
	}

	for purpose, want := range map[string]Format{"document": JSON, "empty": JSON, "manifest": Unchecked} {
		req := &message.Request{Head: *head(0, "Sec-Fetch-Dest: "+purpose), Path: "/book/1"}
		if got := FormatOf(req, withBody(200, jsonType)); got != want {
			t.Errorf("a browser's request for %s: got the format %d, want %d", purpose, got, want)
		}
	}
}
