package proxyspec_test

import (
	"encoding/base64"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
)

func refusal(phrase string, fields ...string) *message.Head {
	head := &message.Head{Status: http.StatusProxyAuthRequired, Reason: phrase}
	for _, field := range fields {
		name, value, _ := strings.Cut(field, ": ")
		head.Fields = append(head.Fields, message.Field{Name: name, Value: value})
	}
	return head
}

func TestQuoteRefusal_TakesAnUnusualPhraseAndOneField(t *testing.T) {
	p := proxyspec.Proxy{Username: username, Password: password}
	for _, c := range []struct {
		response *message.Head
		want     string
	}{
		{refusal(""), ""},
		{refusal("proxy authentication required"), ""},
		{refusal("Authentication Required", "Referrer-Policy: origin", "Server: acme", "X-Error: "), ""},
		{refusal("TRAFFIC_EXHAUSTED"), `"TRAFFIC_EXHAUSTED"`},
		{refusal("", "X-Webshare-Reason: no_proxies_allocated"), `"X-Webshare-Reason: no_proxies_allocated"`},
		{
			refusal("Suspended", "x-brd-err-code: client_10020", "x-brd-err-msg: Account is suspended"),
			`"Suspended" and "x-brd-err-msg: Account is suspended"`,
		},
		{refusal("a\x1b[2J\u202e\xff"), `"a\x1b[2J\u202e\xff"`},
		{refusal(strings.Repeat("x", 60_000)), `"` + strings.Repeat("x", 200) + `..."`},
		{refusal("No access to /?key=Token123"), `"No access to (hidden)"`},
	} {
		if got := p.QuoteRefusal(c.response, "Token123"); got != c.want {
			t.Errorf("got %s, want %s", got, c.want)
		}
	}
}

func FuzzQuoteRefusal(f *testing.F) {
	f.Add("Wrong login", "p<ss wörd/9")
	f.Add("\x1b[2J\xff", "ab%cd")
	f.Add("", "50%41off&amp;")
	f.Fuzz(func(t *testing.T, text, password string) {
		// The marker shows whether any part of an echo has been left.
		const marker = "Qz7xK"
		password = strings.Join(strings.Fields(password), "") + marker
		p := proxyspec.Proxy{Username: "customer", Password: password}
		basic := base64.StdEncoding.EncodeToString([]byte(p.Username + ":" + password))
		if strings.Contains(text, marker) || strings.Contains(text, basic[:12]) {
			t.Skip()
		}

		for _, echo := range []string{
			password, url.QueryEscape(password), url.PathEscape(password), url.QueryEscape(url.QueryEscape(password)),
			basic, url.QueryEscape(basic),
		} {
			got := p.QuoteRefusal(refusal(text+" login="+echo, "X-Error: "+echo+" "+text))
			if strings.Contains(got, marker) || strings.Contains(got, basic[:12]) {
				t.Errorf("%q is shown as %s", echo, got)
			}
			// Each of the two quotes has 200 bytes, of which each can take four characters.
			if len(got) > 2*(4*200+10) || strings.ContainsFunc(got, func(r rune) bool { return r < ' ' || r > '~' }) {
				t.Errorf("%q is too long, or not printable ASCII", got)
			}
		}
	})
}
