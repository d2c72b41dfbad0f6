package diagnosis

import (
	"path"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

var bannedShop = client.ActivityRow{
	Key: "shop.example", BannedGroups: []string{"ns/source/list"},
	Waiting: []client.WaitingRequests{{Cause: "exit", Requests: 8, WaitSeconds: 12}},
}

func TestVerdict_NothingStandsStill(t *testing.T) {
	if got := Describe(&bannedShop,
		path.Base).Verdict.Cause; got != "shop.example has banned every exit of the list" {
		t.Error(got)
	}
}

func TestWhyWaiting_DescribesTheLongestQueue(t *testing.T) {
	idle := client.ActivityRow{Key: "idle.example"}
	paced := client.ActivityRow{Key: "slow.example", Pacing: []client.PacedTarget{{Total: "2/m", Waiting: 3}}}
	for want, rows := range map[string][]client.ActivityRow{
		"": {idle},
		"slow.example: paced at a stated 2/m in total; 3 requests are queued": {
			idle, paced,
		},
		"shop.example has banned every exit of the list; 8 requests wait for a usable exit; requests also wait for 1 other site": {
			paced, bannedShop,
		},
	} {
		if got := WhyWaiting(rows, path.Base); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
