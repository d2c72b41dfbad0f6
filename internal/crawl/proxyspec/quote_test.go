package proxyspec_test

import (
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"html"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/rotating"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

const username, password = "acme@corp", `p<ss"wörd/?>~9`

func vendor(password string) proxyspec.Proxy {
	spec := rotating.Spec{
		Username: "customer-{username}-session-{id}", Password: "{password}_lifetime-10m", IDs: rotating.Words(8, 10),
		Errors: []proxyspec.ErrorRule{
			{Meaning: proxyspec.NoExit, Match: site.Match{Header: &site.HeaderMatch{Name: "X-Error"}}},
		},
	}
	return spec.Finish(proxyspec.Proxy{Username: username, Password: password}, rotating.Exit{Number: 2345678})
}

// quoted returns how the error of p shows a field with that value.
func quoted(p *proxyspec.Proxy, value string) string {
	response := message.Head{Status: http.StatusBadGateway, Fields: []message.Field{{Name: "X-Error", Value: value}}}
	err := p.Explain(&response, func() []byte { return nil })
	return strings.TrimPrefix(err.Error(), "the vendor responded with status 502 and ")
}

func TestVendorError_HidesTheCredentialsInEachEncoding(t *testing.T) {
	p := vendor(password)
	for _, secret := range []string{
		username, password, username + ":" + password, p.Username, p.Password,
		p.Username + ":" + p.Password, "12345678",
	} {
		inJSON, _ := json.Marshal(secret)
		for _, form := range []string{
			secret, strings.ToUpper(secret), url.QueryEscape(secret),
			url.PathEscape(secret), string(inJSON), html.EscapeString(secret),
			base64.StdEncoding.EncodeToString([]byte(secret)), base64.RawURLEncoding.EncodeToString([]byte(secret)),
			url.QueryEscape(base64.StdEncoding.EncodeToString([]byte(secret))), hex.EncodeToString([]byte(secret)),
			url.QueryEscape(url.QueryEscape(secret)), base64.StdEncoding.EncodeToString([]byte("a" + secret + "&b")),
			base64.StdEncoding.EncodeToString([]byte("a=" + secret + "&b")),
			base64.URLEncoding.EncodeToString([]byte("ab=" + secret + "&b")),
		} {
			if got := quoted(&p, "this customer has login="+form+
				", and no session"); got != `"X-Error: this customer has (hidden) and no session"` {
				t.Errorf("%s is shown as %s", form, got)
			}
		}
	}

	p = vendor("open sesame")
	if got := quoted(&p, "open sesame or open+sesame"); got != `"X-Error: (hidden) (hidden) or (hidden)"` {
		t.Errorf("a password with a space is shown as %s", got)
	}
}

func TestVendorError_EscapesAndShortensTheVendorsText(t *testing.T) {
	p, filler := vendor(password), strings.Repeat("x", 185)
	for value, want := range map[string]string{
		"\x1b[2J \"ü\"\t\xff":   `"X-Error: \x1b[2J \"\u00fc\" \xff"`,
		filler + filler:         `"X-Error: ` + filler + `xxxxxx..."`,
		filler + " " + password: `"X-Error: ` + filler + ` (hidd..."`,
	} {
		if got := quoted(&p, value); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
