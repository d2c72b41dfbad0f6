package site

import (
	"bytes"
	"html"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site/sitetest"
)

const htmlType = "Content-Type: text/html; charset=utf-8"

func summarize(response *message.Head, body []byte) Summary {
	return Site{}.Summarize("/", &message.Response{Head: *response, Body: &message.Buffer{Content: body}}, time.Time{})
}

func TestKnownPages_EachHasACaseAndIsInTheReference(t *testing.T) {
	found := map[*knownPage]bool{}
	for _, p := range sitetest.Pages {
		known := findKnownPage(head(p.Status, htmlType, p.Field), func() []byte { return []byte(p.Body) })
		if known == nil || known.defence != p.Defence {
			t.Errorf("%s %.60q: got %+v", p.Defence, p.Field+p.Body, known)
		}
		found[known] = true
	}

	var defences []string
	for i, known := range knownPages {
		if !found[&knownPages[i]] {
			t.Errorf("sitetest.Pages has no case for %+v", known)
		}
		defences = append(defences, known.defence)
	}

	list := "\n" + strings.Join(slices.Compact(defences), ", ") + ".\n"
	if reference, err := os.ReadFile("../../../docs/reference/gateway/blocks.md"); !bytes.Contains(reference, []byte(list)) {
		t.Errorf("the reference (error: %v) must have this line:%s", err, list)
	}
}

func TestKnownPages_CountWithAnyStatusAndAtAnyOffset(t *testing.T) {
	for _, p := range sitetest.Pages {
		if p.Body == "" {
			continue
		}

		for offset, status := range [sampleStep]int{200, 202, 307, 401, 403, 404, 503} {
			got := summarize(head(status, htmlType), []byte(strings.Repeat(" ", offset)+p.Body))
			mayBeFinal := status < 300 && slices.Contains([]string{"Anubis", "CrowdSec", "Imperva"}, p.Defence)
			if got.Classification != (Classification{Banned, p.Defence}) || got.Final && !mayBeFinal {
				t.Errorf("%d %.60q: got %+v", status, p.Body, got)
			}
		}

		if got := summarize(head(200, htmlType, "Content-Encoding: gzip"),
			codings[0].encode([]byte(p.Body))); got.Rule != p.Defence {
			t.Errorf("compressed %.60q: got %+v", p.Body, got)
		}
		if got := summarize(head(429, htmlType), []byte(p.Body)); got.Outcome != Limited {
			t.Errorf("429 %.60q: got %+v", p.Body, got)
		}
	}
}

func TestKnownPages_AQuotationIsNoBlock(t *testing.T) {
	pages := []string{
		`<title>How to fix Pardon Our Interruption</title><h1>Pardon Our Interruption</h1>`,
		`<title>Client Challenge</title><p>Our client needed a new shop.`,
		`<title>Shop</title><svg><title>One moment, please...</title></svg>`,
		`<script src="/_Incapsula_Resource?SWJIYLWA=719d00"></script><noscript><iframe src="/tags"></iframe></noscript>`,
		`<a href="/errors/validateCaptcha" data-id="px-captcha" id="px-captcha-explained">`,
	}

	for _, p := range sitetest.Pages {
		text := strings.ReplaceAll(p.Body, "<", "&lt;")
		pages = append(pages, "<p>"+text, "<pre><code>"+p.Body+"</code></pre>",
			"<!--"+p.Body+"-->", "<textarea>"+p.Body+"</textarea>",
			`<meta name="description" content="`+html.EscapeString(p.Body)+`">`,
			"<script>article = `"+text+"`</script>")
	}

	for _, body := range pages {
		if got := summarize(head(200, htmlType), []byte(body)); got.Outcome != Normal {
			t.Errorf("%.100q: got %s", body, got.Rule)
		}
	}

	large := codings[0].encode(append([]byte(`<div id="px-captcha"></div>`), page(smallPage)...))
	if got := summarize(head(200, htmlType, "Content-Encoding: gzip"), large); got.Outcome != Normal {
		t.Errorf("a large page with a place for a captcha: got %s", got.Rule)
	}
}

func FuzzKnownPages(f *testing.F) {
	for _, p := range sitetest.Pages {
		f.Add(p.Field, []byte(p.Body[max(len(p.Body)-200, 0):]))
	}
	f.Fuzz(func(t *testing.T, field string, body []byte) {
		want := slices.ContainsFunc(knownPages, func(k knownPage) bool {
			return len(k.marks) > 0 && bytes.Contains(body, []byte(k.marks[0].text))
		})
		if got := knownKeywords.occurIn(body); got != want {
			t.Errorf("found a keyword: %t, want %t", got, want)
		}
		summarize(head(302, htmlType, field), body)
	})
}
