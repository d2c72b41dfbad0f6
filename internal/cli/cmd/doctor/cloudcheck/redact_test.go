package cloudcheck

import (
	"strings"
	"testing"
)

var messages = map[string]string{
	"egress-proxies-0123456789abcdef admits [198.18.0.7/32 10.0.0.0/8] to port 3128":  "egress-proxies-0123456789abcdef admits [<address>/32 <address>/8] to port 3128",
	"dial tcp [2001:db8::1]:3128: refused; from 2001:db8::7: no":                      "dial tcp [<address>]:3128: refused; from <address>: no",
	"User: arn:aws:iam::123456789012:user/ada may not ec2:RunInstances":               "User: <arn> may not ec2:RunInstances",
	"the credentials belong to account 999999999999, not 123456789012":                "the credentials belong to account <id>, not <id>",
	"the token belongs to team 00000000…, not 5df3e300…":                              "the token belongs to team <id>, not <id>",
	"subnet-0000000a is in eu-central-1a":                                             "subnet-<id> is in eu-central-1a",
	"operator@acme-prod.iam.gserviceaccount.com lacks access to 'projects/other/a/b'": "<email> lacks access to 'projects/<account>/a/b'",
	"acme-prod is reachable":                                                       "<account> is reachable",
	"open /home/ada lovelace/token: no such file":                                  "open <path>: no such file",
	`Get "https://shop.example/?a=b": lookup shop.example on 10.0.0.1:53: no host`: `Get "<url>": lookup <host> on <address>:53: no host`,
	"projects/ubuntu-os-cloud/global/images/family/ubuntu-2404-lts-amd64":          "",
	"0.0088 EUR an hour for ubuntu-24.04; want /8 or narrower":                     "",
}

func TestRedaction(t *testing.T) {
	for text, want := range messages {
		if want == "" {
			want = text
		}
		if got := redacted(text, "acme-prod"); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

func FuzzRedaction(f *testing.F) {
	for text := range messages {
		f.Add(text, "acme-prod")
	}
	f.Fuzz(func(t *testing.T, text, account string) {
		if got := redacted(text+" 198.18.0.7 "+text, account); strings.Contains(got, " 198.18.0.7 ") {
			t.Errorf("an address is left in %q", got)
		}
	})
}
