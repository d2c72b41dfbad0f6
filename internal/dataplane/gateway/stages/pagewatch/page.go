package pagewatch

import (
	"net/url"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"golang.org/x/net/html"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// maxPhrases bounds the phrases from each part of a page that are considered as the text of a
// suggested rule.
const maxPhrases = 200

var (
	// phrase matches text that could identify a page: it is long enough to be rare, and has no
	// digits, which tend to change between copies.
	phrase     = regexp.MustCompile(`\pL[\pL ,._-]{12,58}\pL`)
	loginWords = regexp.MustCompile(`(?i)password|\b(log|sign)[ _-]?[io]n\b|\bo?auth|unauth|\bsso\b`)
)

// page is a response that has been read. It does not change.
type page struct {
	// target is where a redirect leads, as targetOf returns it. For a redirect, only target and
	// text are set.
	target string
	// content is the text of the body that a Site's rule is matched against.
	content string
	// visible is the part of content that a person would see.
	visible      string
	title        string
	titleElement string
	// text is a hash that is equal for two copies of a block page, although each has its own IDs,
	// times and URL.
	text uint64
}

// pageOf reads a response into a page. body is the body as the site sent it, before any decoding.
func pageOf(resp *message.Head, body []byte) *page {
	if target := targetOf(resp); target != "" {
		return &page{target: strings.Clone(target), text: hash(target)}
	}

	p := &page{content: string(site.Content(resp, body))}
	p.title, p.titleElement = site.Title(p.content)
	p.visible = visibleText(p.content)
	words := strings.FieldsFunc(p.visible, func(r rune) bool { return unicode.IsSpace(r) || r == '"' })
	words = slices.DeleteFunc(words, mayChange)
	p.text = hash(p.title + "\n" + strings.Join(words, " "))
	return p
}

// mayChange reports whether a word could be an ID, a time or a URL.
func mayChange(word string) bool {
	const longestWord = 15
	isToken := len(word) > longestWord && word[0] <= unicode.MaxASCII
	return isToken || strings.ContainsAny(word, "0123456789/")
}

func visibleText(content string) string {
	var text strings.Builder
	tokens := html.NewTokenizer(strings.NewReader(content))
	hidden := false
	for kind := tokens.Next(); kind != html.ErrorToken; kind = tokens.Next() {
		if kind == html.TextToken && !hidden {
			text.Write(tokens.Raw())
			text.WriteByte('\n')
		}
		name, _ := tokens.TagName()
		hidden = kind == html.StartTagToken && slices.Contains([]string{"script", "style"}, string(name))
	}
	return text.String()
}

func (p *page) mayAskForLogin() bool { return loginWords.MatchString(p.target + p.content) }

// ruleText suggests a text for a Site's rule: a text that both p and its second copy contain, and
// that no good page contains. It returns "" if there is none.
func (p *page) ruleText(second *page, good []*page) string {
	if len(good) == 0 {
		return ""
	}

	isInGoodPage := func(text string) bool {
		return slices.ContainsFunc(good, func(g *page) bool { return strings.Contains(g.content, text) })
	}
	var candidates []string
	if !isInGoodPage(p.title) { // A title that is only the site's name also occurs in some good page.
		candidates = append(candidates, p.titleElement)
	}

	candidates = append(candidates, phrase.FindAllString(p.visible, maxPhrases)...)
	candidates = append(candidates, phrase.FindAllString(p.content, maxPhrases)...)
	for _, text := range candidates {
		if gatewayapi.IsRuleText(text) && strings.Contains(second.content, text) && !isInGoodPage(text) {
			return strings.Clone(text)
		}
	}
	return ""
}

// ruleTarget suggests a text for a Site's rule: a part of the redirect's Location that the ordinary
// redirects of host lack. It returns "" if there is no such part, or if the part could be a secret.
func (p *page) ruleTarget(host string) string {
	u, err := url.Parse(p.target)
	if err != nil {
		return ""
	}

	text := u.EscapedPath()
	if len(text) <= len("/en/") {
		// The path of a home page is of no use as the text of a rule, because every other URL
		// begins with it.
		if strings.HasSuffix(host, strings.TrimPrefix(u.Hostname(), "www.")) {
			return ""
		}
		text = "//" + u.Host
	}

	if !gatewayapi.IsRuleText(text) || mayBeSecret.MatchString(text) {
		return ""
	}
	return text
}

var mayBeSecret = regexp.MustCompile(`[[:alnum:]]{20}|[[:xdigit:]]{8}|;`)
