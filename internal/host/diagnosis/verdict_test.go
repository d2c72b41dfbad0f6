package diagnosis

import (
	"path"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func TestVerdict_HasOneCauseAndOneAction(t *testing.T) {
	limit := client.SiteFinding{Conclusion: "limits", Sign: "503", Unsure: true}
	ban := client.SiteFinding{Conclusion: "bans", Sign: "403", Unsure: true}
	down := client.SiteFinding{Conclusion: "down", Sign: "503", Seconds: 90, Unsure: true}
	for _, c := range []struct {
		findings      []client.SiteFinding
		confirmedRate string
		want          string
	}{
		{[]client.SiteFinding{ban, limit}, "114/m", "probably limits the rate (503); try --rate-per-exit 114/m or less"},
		{[]client.SiteFinding{limit}, "", "probably limits the rate (503); no rate is confirmed yet, so try --rate-per-exit 130/m or less"},
		{
			[]client.SiteFinding{{Conclusion: "errs", Sign: "503", Unsure: true}}, "",
			"was paced at a learned rate (503); no rate is confirmed yet, so try --rate-per-exit 130/m or less",
		},
		{[]client.SiteFinding{ban}, "", "probably bans addresses (403); replace the blocked addresses"},
		{[]client.SiteFinding{limit, down}, "", "seems to have been down for 90 s (503); run the crawl again once it is back"},
		{
			[]client.SiteFinding{{Conclusion: "limits", Sign: "429", Login: true}}, "114/m",
			"limits the rate of a login (429), so more exits do not help",
		},
	} {
		row := client.ActivityRow{Key: "shop.example", Findings: c.findings, Pacing: []client.PacedTarget{{LearnedPerExit: "130/m"}}}

		got := Describe(&row, path.Base).Verdict.Remedy(Installation{Kind: Run}, Ending{ConfirmedRate: c.confirmedRate})

		if want := (Remedy{Text: "shop.example " + c.want}); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestVerdict_AsksForNoURLIfNoneWasLost(t *testing.T) {
	for _, conclusion := range []string{"down", "forbids", "recovered", "errs"} {
		row := client.ActivityRow{Key: "shop.example", Findings: []client.SiteFinding{{Conclusion: conclusion}}}
		v := Describe(&row, path.Base).Verdict

		if got := v.Remedy(Installation{Kind: Run}, Ending{LostNothing: true}).Text; got != v.Cause+"; none of its URLs was lost" {
			t.Errorf("%s: got %q", conclusion, got)
		}
	}
}

func TestVerdict_KeepsNamesThatLookLikeAHedge(t *testing.T) {
	const name = "/cheap, but good; new"
	for _, row := range []client.ActivityRow{
		{Findings: []client.SiteFinding{{Conclusion: "bans", Sign: "403", Section: name, Unsure: true}}},
		{Findings: []client.SiteFinding{{Conclusion: "forbids", Sign: "403", ForbiddenPath: name}}},
		{Pacing: []client.PacedTarget{{LearnedPerExit: "130/m", Section: name}}},
	} {
		got := Describe(&row, path.Base).Verdict.Cause

		if !strings.Contains(got, name) || strings.Contains(got, "unless") || strings.Contains(got, "may be") {
			t.Errorf("got %q", got)
		}
	}
}
