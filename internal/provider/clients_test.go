package provider_test

import (
	"errors"
	"net/netip"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

func TestCheckClients(t *testing.T) {
	for text, ok := range map[string]bool{
		"10.0.0.0/8": true, "192.0.2.7/32": true, "2001:db8::/32": true, "fd00::/16": true, "::1/128": true,
		"0.0.0.0/0": false, "0.0.0.0/1": false, "128.0.0.0/1": false,
		"8.0.0.0/7": false, "::/0": false, "2000::/3": false, "fc00::/7": false,
		"192.0.2.1/24": false, "::ffff:0.0.0.0/96": false, "::ffff:192.0.2.0/120": false,
	} {
		if err := provider.CheckClients(netip.MustParsePrefix(text)); (err == nil) != ok {
			t.Errorf("%s: %v", text, err)
		}
	}

	if provider.CheckClients(netip.Prefix{}) == nil {
		t.Error("nothing is a network")
	}
}

func TestClientsWarning_JudgesWhatNetworksCoverTogether(t *testing.T) {
	for list, want := range map[string]string{
		"": "",
		"10.0.0.0/8 172.16.0.0/12 192.168.0.0/16 fd00::/16": "",
		"10.0.0.0/8 10.0.0.0/8 10.1.0.0/16":                 "",
		"11.0.0.0/8 12.0.0.0/8":                             "",
		"10.0.0.0/8 11.0.0.0/9":                             "",
		"11.128.0.0/9 10.0.0.0/8 10.0.0.0/9 11.0.0.0/9":     "10.0.0.0/7",
		"192.0.2.0/24 0.0.0.0/1":                            "0.0.0.0/1",
		"128.0.0.0/1 0.0.0.0/1 ::/0":                        "0.0.0.0/0",
		"10.0.0.0/8 2000::/3":                               "2000::/3",
	} {
		var networks []netip.Prefix
		for text := range strings.FieldsSeq(list) {
			networks = append(networks, netip.MustParsePrefix(text))
		}
		got := provider.ClientsWarning("clients", networks)
		if want == "" && got != "" || want != "" && !strings.HasPrefix(got, "clients: "+want+" ") {
			t.Errorf("%s: got %q, want a warning about %q", list, got, want)
		}
	}
}

func TestCheckPublicClients(t *testing.T) {
	for list, want := range map[string]error{
		"":                               nil,
		"198.18.0.7/32":                  nil,
		"10.0.0.0/8 198.18.0.7/32":       nil,
		"172.0.0.0/8":                    nil,
		"192.0.2.0/23":                   nil,
		"192.0.2.0/24":                   provider.ErrDocumentationRange,
		"198.18.0.7/32 203.0.113.7/32":   provider.ErrDocumentationRange,
		"10.0.0.0/8 198.51.100.0/25":     provider.ErrDocumentationRange,
		"2001:db8:1::/48":                provider.ErrDocumentationRange,
		"192.168.1.20/32":                provider.ErrOnlyPrivateRanges,
		"10.0.0.0/8 172.31.0.0/16":       provider.ErrOnlyPrivateRanges,
		"100.101.102.103/32 fd00::/16":   provider.ErrOnlyPrivateRanges,
		"127.0.0.1/32 169.254.10.0/24":   provider.ErrOnlyPrivateRanges,
		"192.168.1.20/32 100.128.0.0/16": nil,
	} {
		var networks []netip.Prefix
		for text := range strings.FieldsSeq(list) {
			networks = append(networks, netip.MustParsePrefix(text))
		}
		if got := provider.CheckPublicClients(networks); !errors.Is(got, want) {
			t.Errorf("%s: got %v, want %v", list, got, want)
		}
	}
}
