package tokenlist

import (
	"reflect"
	"strings"
	"testing"
)

const teamsHead = "objectName: egress-proxies\napi: http://api.system.svc:8090\nteams:\n"

func parseTeam(t *testing.T, entry string) Team {
	t.Helper()
	teams, err := ParseTeams([]byte(teamsHead + "- " + entry))
	if err != nil {
		t.Fatal(err)
	}
	return teams.Entries[0]
}

func TestTeam_IsLimitedToItsNamespaceAndTheGatewayByDefault(t *testing.T) {
	want := Team{
		Name: "shop", Namespaces: []string{"shop"}, GatewayOnly: true,
		Namespace: "shop", Generation: 1, Inspect: true,
	}
	if got := parseTeam(t, "{namespace: shop}"); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}

	want = Team{
		Name: "a", Namespaces: []string{"b"}, Selector: map[string]string{"c": "d"}, Observer: true,
		Namespace: "shop", Generation: 7, NoProxy: []string{".svc"},
	}
	got := parseTeam(t, "{namespace: shop, name: a, namespaces: [b], selector: {c: d}, observer: true, "+
		"gatewayOnly: false, inspect: false, generation: 7, noProxy: [.svc]}")
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// Running crawlers hold these tokens across an upgrade, so never change the expected value.
func TestTeam_TokenIsStable(t *testing.T) {
	const (
		key = "0123456789abcdef0123456789abcdef"
		// printf 'team token/shop/crawler/2' | openssl dgst -sha256 -hmac KEY
		want = "d94b5fab8b0b7386c89d521cf5bd9d2eeac98d7e0416eb0a30e32ddd8701d8e5"
	)
	for entry, isSame := range map[string]bool{
		"{namespace: shop, name: crawler, generation: 2}":                                                    true,
		"{namespace: shop, name: crawler, generation: 2, namespaces: [a], noProxy: [b], gatewayOnly: false}": true,
		"{namespace: shop, name: crawler, generation: 3}":                                                    false,
		"{namespace: news, name: crawler, generation: 2}":                                                    false,
		"{namespace: shop, generation: 2}":                                                                   false,
	} {
		if got := parseTeam(t, entry).Token(key); (got == want) != isSame {
			t.Errorf("%s has the token %s", entry, got)
		}
	}
}

func TestParseTeams_NamesAnInvalidEntryAndKeepsTheOthers(t *testing.T) {
	for entry, says := range map[string]string{
		"{name: a}":                               "namespace: must be",
		"{namespace: shop, name: a}":              `namespace: "shop" already has a team`,
		"{namespace: a, name: shop}":              `name: "shop" is the name of another principal`,
		"{namespace: default}":                    `name: "default" is the name of another principal`,
		"{namespace: a, name: A}":                 "name: must be a DNS label",
		"{namespace: a, generation: 0}":           "generation: must be at least 1",
		"{namespace: a, namespaces: []}":          "namespaces: the list is empty; omit it to allow the team's own",
		"{namespace: a, namespaces: null}":        "namespaces: the list is empty",
		"{namespace: a, selector: {}}":            "selector: it is empty",
		"{namespace: a, hosts: {allow: []}}":      "hosts.allow: the list is empty",
		"{namespace: a, noProxy: ['*']}":          "noProxy[0]: it would send everything",
		"{namespace: a, noProxy: [b, 0.0.0.0/0]}": "noProxy[1]: it would send everything",
		"{namespace: a, noProxy: ['b,*']}":        "noProxy[0]: must be one host name",
	} {
		teams, err := ParseTeams([]byte(teamsHead + "- {namespace: shop}\n- " + entry))
		if err == nil || !strings.HasPrefix(err.Error(), "line 5: teams[1]."+says) || len(teams.Entries) != 1 {
			t.Errorf("%s: %d teams, and the error %v", entry, len(teams.Entries), err)
		}
	}
}

func TestParseTeams_RejectsAnInvalidFile(t *testing.T) {
	for text, says := range map[string]string{
		"":                                       "teams: 0 entries",
		teamsHead:                                "teams: 0 entries",
		teamsHead + "- {namespace: a, token: b}": "line 4: /teams/0/token: unknown field",
		teamsHead + "- {namespace: a, generation: 1.5}":              "line 4: /teams/0/generation: unknown field or wrong type",
		teamsHead + strings.Repeat("- {namespace: a}\n", maxTeams+1): "teams: 201 entries",
		"{objectName: A, api: 'http://a', teams: []}":                "objectName: must be",
		"{objectName: a, api: 'a:8090', teams: []}":                  "api: must be",
	} {
		if teams, err := ParseTeams([]byte(text)); err == nil || !strings.HasPrefix(err.Error(), says) || teams.Entries != nil {
			t.Errorf("%.80q: %v, want %s", text, err, says)
		}
	}
}
