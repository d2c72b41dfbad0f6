package teams

import (
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

const fileToken = "a-token-of-the-token-file"

func TestRoster_RotatesAndRevokesOnlyTheChangedTeam(t *testing.T) {
	r := newRig(t, "[{namespace: shop}, {namespace: news}]", "[{name: old, token: "+fileToken+"}]")
	if r.nameOf(tokenOf("shop", 1)) != "shop" || r.nameOf(fileToken) != "old" || !r.Accepted() {
		t.Fatalf("the principals are %v", r.All())
	}

	changed := r.Changed()
	r.setTeams("[{namespace: shop, generation: 2}, {namespace: news}]")
	r.until("the new token works", func() bool { return r.nameOf(tokenOf("shop", 2)) == "shop" })
	eventually.Receive(t, "the gateways are told", changed)
	if r.nameOf(tokenOf("shop", 1)) != "" {
		t.Error("the rotated token still works")
	}

	r.setTeams("[{namespace: news}]")
	r.until("the removed team's token is revoked", func() bool { return r.nameOf(tokenOf("shop", 2)) == "" })
	if r.nameOf(tokenOf("news", 1)) != "news" || r.nameOf(fileToken) != "old" {
		t.Errorf("the principals are %v", r.All())
	}
}

func TestRoster_LeavesANameToTheTokenFile(t *testing.T) {
	r := newRig(t, "[{namespace: shop}, {namespace: news}]", "[]")

	r.write("tokens.yaml", "tokens: [{name: shop, token: "+fileToken+"}]")
	r.until("the token file is reloaded", func() bool { return r.nameOf(fileToken) == "shop" })
	if r.nameOf(tokenOf("shop", 1)) != "" || r.nameOf(tokenOf("news", 1)) != "news" || r.Accepted() {
		t.Errorf("the principals are %v, and Accepted is %t", r.All(), r.Accepted())
	}
	r.until("the log names the team", func() bool { return strings.Contains(r.log(), "the team in the namespace shop has no token") })

	r.write("tokens.yaml", "tokens: []")
	r.until("the team has its token again", func() bool { return r.nameOf(tokenOf("shop", 1)) == "shop" && r.Accepted() })
}

func TestRoster_AnInvalidEntryTakesNoOtherTeamsToken(t *testing.T) {
	const invalid = "{namespace: news, hosts: {allow: ['a..b']}}"
	r := newRig(t, "[{namespace: shop}, "+invalid+"]", "[]")
	if r.nameOf(tokenOf("shop", 1)) != "shop" || r.nameOf(tokenOf("news", 1)) != "" || r.Accepted() {
		t.Fatalf("the principals are %v, and Accepted is %t", r.All(), r.Accepted())
	}
	if !strings.Contains(r.log(), "teams[1].hosts.allow") {
		t.Errorf("the log does not name the field:\n%s", r.log())
	}

	r.setTeams("[{namespace: shop}, {namespace: news}]")
	r.until("the corrected file is accepted", r.Accepted)

	r.setTeams("[{namespace: shop}, " + invalid + "]")
	r.until("the mistake is reported", func() bool { return !r.Accepted() })
	if len(r.All()) != 2 {
		t.Errorf("after a reload, the principals are %v", r.All())
	}
}
