package proxylist

import (
	"fmt"
	"testing"
)

func TestParseProxy_ReadsWhatVendorsShow(t *testing.T) {
	for text, want := range map[string]string{
		"gate:7777":                              "|gate|7777||",
		"HTTPS://Gate.Example:443/\n":            "https|gate.example|443||",
		"http://joe:p%40ss@gate.example:7777/":   "http|gate.example|7777|joe|p@ss",
		"http://joe:a@b#c/d?%@gate.example:7777": "http|gate.example|7777|joe|a@b#c/d?%",
		"http://joe:pass,@gate.example:7777":     "http|gate.example|7777|joe|pass,",
		"http://j.doe:1234@gate.example:7777":    "http|gate.example|7777|j.doe|1234",
		"http://key:@gate.example:8011":          "http|gate.example|8011|key|",
		"socks5h://joe:pass@[2001:db8::1]:1080":  "socks5|2001:db8::1|1080|joe|pass",
		"joe:pass@gate.example:7777":             "|gate.example|7777|joe|pass",
		"gate.example:7777:joe:pass":             "|gate.example|7777|joe|pass",
	} {
		e, err := ParseProxy(text)
		if got := fmt.Sprintf("%s|%s|%d|%s|%s", e.Scheme, e.Host, e.Port, e.Username, e.Password); err != nil ||
			got != want {
			t.Errorf("%q gives %s and the error %v, want %s", text, got, err, want)
		}
	}
}
