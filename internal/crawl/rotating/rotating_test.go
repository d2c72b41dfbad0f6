package rotating_test

import (
	"maps"
	"math"
	"regexp"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/rotating"
)

func account() proxyspec.Proxy {
	return proxyspec.Proxy{Scheme: proxyspec.HTTP, Host: "gate.test", Port: 7777, Username: "user", Password: "secret"}
}

func TestFinish_FillsTheTemplates(t *testing.T) {
	type selector = map[string]string
	for _, tc := range []struct {
		template rotating.Template
		selector selector
		want     string
	}{
		{"{username}:{password}", nil, "user:secret"},
		{"{username}[-cc-{country}]-sessid-{id}", nil, "user-sessid-a000"},
		{"{username}[-cc-{country}]-sessid-{id}", selector{"country": "us"}, "user-cc-us-sessid-a000"},
		{"{country:upper}-{id:upper}", selector{"country": "us"}, "US-A000"},
		{"cc-{country}", nil, "cc-de"},
		{"cc-{country}", selector{"country": "fr"}, "cc-de"},
		{"u[-{country}-{city}]", selector{"country": "us"}, "u"},
		{"u[-{country}-{city}]", selector{"country": "us", "city": "Reno2"}, "u-us-Reno2"},
		{"[{country}.][{city}.]u", selector{"city": "reno"}, "reno.u"},
		{"u[-city-{city}]", selector{"city": "reno-sessid-1"}, "u"},
		{"u[-city-{city}]", selector{"city": "*"}, "u"},
		{"city-{city}", nil, "city-"},
		{"u[-pool-{pool}]", selector{"pool": "a"}, "u"},
		{"{username}-{id}", selector{"username": "other", "id": "1"}, "user-a000"},
	} {
		s := rotating.Spec{
			Username: tc.template, Password: "p" + tc.template, IDs: rotating.Words(4, 36),
			Choices: policy.Choices{"country": {"de", "us"}, "city": {policy.AnyValue}},
		}
		got := s.Finish(account(), s.NewExit(9*36*36*36, tc.selector))
		if got.Username != tc.want || got.Password != "p"+tc.want || got.Port != 7777 {
			t.Errorf("%s with %v: got %q, %q and port %d, want %q",
				tc.template, tc.selector, got.Username, got.Password, got.Port, tc.want)
		}
	}
}

func TestWords_HaveTheirLengthAndNoLeadingZero(t *testing.T) {
	for _, tc := range []struct {
		length, base int
		first, last  string
	}{
		{4, 10, "1000", "9999"},
		{8, 10, "10000000", "99999999"},
		{12, 10, "100000000000", "999999999999"},
		{4, 36, "1000", "zzzz"},
		{12, 36, "100000000000", "zzzzzzzzzzzz"},
	} {
		s := rotating.Spec{Username: "{id}", IDs: rotating.Words(tc.length, tc.base)}
		id := func(number uint64) string { return s.Finish(account(), s.NewExit(number)).Username }
		if id(0) != tc.first || id(s.IDs.Count-1) != tc.last ||
			id(s.IDs.Count) != tc.first || len(id(math.MaxUint64)) != tc.length {
			t.Errorf("%+v: got %s to %s, then %s, and %s for the largest number",
				tc, id(0), id(s.IDs.Count-1), id(s.IDs.Count), id(math.MaxUint64))
		}
	}
}

func TestPorts_IncludeBothEnds(t *testing.T) {
	for _, tc := range []struct {
		from, to uint16
		number   uint64
		want     uint16
	}{
		{10000, 10009, 0, 10000},
		{10000, 10009, 9, 10009},
		{10000, 10009, 10, 10000},
		{1, 65535, 65534, 65535},
		{1, 65535, 65535, 1},
		{9, 5, 3, 9},
	} {
		s := rotating.Spec{Username: "{username}", Password: "{password}", IDs: rotating.Ports(tc.from, tc.to)}
		if got := s.Finish(account(), s.NewExit(tc.number)); got.Port != tc.want ||
			got.Username != "user" || got.Password != "secret" {
			t.Errorf("%+v: got port %d, %q and %q", tc, got.Port, got.Username, got.Password)
		}
	}
}

func TestSpec_KeepsSessionsUnlessTheEndpointRotatesByItself(t *testing.T) {
	var ordinary *rotating.Spec
	byItself, byPort := rotating.Spec{Username: "{username}"}, rotating.Spec{IDs: rotating.Ports(1, 2)}
	if !ordinary.KeepsSessions() || byItself.KeepsSessions() || !byPort.KeepsSessions() {
		t.Errorf("got %t, %t and %t", ordinary.KeepsSessions(), byItself.KeepsSessions(), byPort.KeepsSessions())
	}
	if got := byItself.Finish(account(), byItself.NewExit(5)); got.Username != "user" || got.Port != 7777 {
		t.Errorf("got %q and port %d", got.Username, got.Port)
	}
}

func TestNewExit_HasANewNameAndTheChoicesOfEverySelector(t *testing.T) {
	s := rotating.Spec{Choices: policy.Choices{"country": {"de"}, "city": {policy.AnyValue}}}
	e := s.NewExit(1, map[string]string{"country": "de", "pool": "a"}, map[string]string{"city": "ulm"})
	if !maps.Equal(e.Choices, map[string]string{"country": "de", "city": "ulm"}) {
		t.Errorf("the choices are %v", e.Choices)
	}
	if !rotating.ValidName(e.Name) || e.Name == s.NewExit(1).Name {
		t.Errorf("the name %q is invalid or was given twice", e.Name)
	}

	for _, name := range []string{"", e.Name[1:], e.Name + "A", "AAAAAAAaAAAAAAAA", "AAAAAAA1AAAAAAAA"} {
		if rotating.ValidName(name) {
			t.Errorf("%q is valid", name)
		}
	}
}

func FuzzFinish(f *testing.F) {
	f.Add("{username}[-cc-{country:upper}]-{id}", "{password}[", "de")
	f.Add("][{{}}{[", "]{id}", "de-sessid-1")
	f.Add("[[{country}]]{", "\xff", "de\n")
	f.Add("{password}{username:upper}", "{country}", "{password}")
	oneCountry := regexp.MustCompile(`^user(-cc-[A-Za-z0-9]+)?-sessid-1000$`)
	f.Fuzz(func(t *testing.T, template, secret, selected string) {
		fill := func(template, username string) string {
			s := rotating.Spec{
				Username: rotating.Template(template), IDs: rotating.Words(4, 10),
				Choices: policy.Choices{"country": {policy.AnyValue}},
			}
			p := account()
			p.Username = username
			return s.Finish(p, s.NewExit(0, map[string]string{"country": selected})).Username
		}
		if got := fill("{username}[-cc-{country}]-sessid-{id}", "user"); !oneCountry.MatchString(got) {
			t.Errorf("the selector %q has added a parameter: %q", selected, got)
		}

		// A value must appear exactly where a marker does that has no meaning in templates.
		const marker = "\x00"
		got := fill(template, secret)
		if secret == "" || strings.Contains(template, marker) || strings.Contains(template, "username:upper") {
			return
		}
		if want := strings.ReplaceAll(fill(template, marker), marker, secret); got != want {
			t.Errorf("%q with the value %q: got %q, want %q", template, secret, got, want)
		}
	})
}
