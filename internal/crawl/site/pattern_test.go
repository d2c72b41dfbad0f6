package site

import (
	"bytes"
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// checkerOf returns a function that checks an HTML page against e, as a gateway does.
func checkerOf(e ExpectedText) func(body []byte) Summary {
	governing := NewIndex([]*Spec{{Hosts: []string{"shop.test"}, Expect: []ExpectedText{e}}}).Find("", "shop.test")
	req, response := &message.Request{Method: "GET", Path: "/"}, head(200, htmlType)
	return func(body []byte) Summary {
		return governing.CheckExpected(Summary{}, req, response, func() message.Prefix {
			return message.Prefix{Content: body, Complete: true}
		})
	}
}

func TestPattern_AcceptsASoldOutItemAndRejectsAnEmptyPrice(t *testing.T) {
	check := checkerOf(ExpectedText{Pattern: `class="price">\d|Sold out`})
	filler := strings.Repeat("<p>text", 30_000)
	for body, isGood := range map[string]bool{
		`<b class="price">12</b>`: true, "<p>Sold out": true, filler + "Sold out": true,
		`<b class="price"></b>`: false, "": false, filler: false,
	} {
		if got := check([]byte(body)); (got.Has != 0) != isGood || (got.Lacks != 0) == isGood {
			t.Errorf("%.40q: got %+v", body, got)
		}
	}
}

func TestPattern_ThatIsHugeSearchesOnlySmallPages(t *testing.T) {
	check := checkerOf(ExpectedText{Pattern: strings.Repeat("[a-z]{1000}", 40)})
	if check([]byte("small")).Lacks == 0 || check(bytes.Repeat([]byte("a "), 32<<10)).Lacks != 0 {
		t.Error("want the small page to be rejected, and the large one to be accepted without a search")
	}
}

func TestExpect_TheNameQuotesTheTextInOneShortLine(t *testing.T) {
	for e, want := range map[ExpectedText]string{
		{Text: `class="price"`}:             `expect 'class="price"'`,
		{Text: "a\r\nX-Forged: \x1b[1m"}:    "expect 'a X-Forged: [1m'",
		{Pattern: `\d+ €`}:                  `expect pattern '\d+ €'`,
		{Pattern: strings.Repeat("€", 100)}: "expect pattern '" + strings.Repeat("€", 14) + "…'",
	} {
		got := checkerOf(e)(nil).Rule
		if got != want || len(got) > 64 || !utf8.ValidString(got) || !IsOwnRule(got) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func FuzzPattern(f *testing.F) {
	for _, expression := range []string{`a|^b$`, `(?i)A|B`, `(?m)^b|x$`, `ab|ac|\bb`, `(?s)a.b|`} {
		f.Add(expression, "c\nb")
	}
	f.Fuzz(func(t *testing.T, expression, content string) {
		whole, err := regexp.Compile(expression)
		p := compilePattern(expression)
		if err == nil && len(content) <= p.reach && p.isMissingFrom([]byte(content)) == whole.MatchString(content) {
			t.Errorf("the alternatives of %q disagree with the whole about %q", expression, content)
		}
	})
}

// BenchmarkExpect searches a page of 100 KiB that has the price at its end.
func BenchmarkExpect(b *testing.B) {
	const row = `<li class="row"><a href="/item/123">A product with a long name</a></li>`
	body := []byte(strings.Repeat(row, 100<<10/len(row)) + `<b class="price">12</b>`)
	for name, e := range map[string]ExpectedText{
		"text":             {Text: `class="price"`},
		"no literal start": {Pattern: `(?i)class="price">\d`},
		"two alternatives": {Pattern: `class="price">\d|Sold out`},
	} {
		check := checkerOf(e)
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				check(body)
			}
		})
	}
}
