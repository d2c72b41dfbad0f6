package diagnosis

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func TestAnUnsureFindingSaysSo(t *testing.T) {
	doubt := regexp.MustCompile(`\b(probably|may|seems|not known)\b`)
	for _, f := range []client.SiteFinding{
		{Conclusion: "down"}, {Conclusion: "failing"}, {Conclusion: "recovered"},
		{Conclusion: "bans"}, {Conclusion: "firewalls"}, {Conclusion: "forbids"},
		{Conclusion: "errs"}, {Conclusion: "limits"}, {Conclusion: "limits", Login: true},
		{Conclusion: "limits", Platform: "Shopify"},
	} {
		for _, f.Unsure = range []bool{false, true} {
			f.Sign = "503"
			got := Describe(&client.ActivityRow{Findings: []client.SiteFinding{f}}, shorten).Summary()
			if doubt.MatchString(got) != f.Unsure || !strings.Contains(got, "(503)") || strings.ContainsAny(got, "{;") {
				t.Errorf("%+v reads %q", f, got)
			}
		}
	}
}

func TestEachInferenceNeedsItsEvidence(t *testing.T) {
	type (
		row    = client.ActivityRow
		groups = []client.GroupActivity
	)
	var (
		earlier  = time.Unix(1e9, 0)
		own      = client.GroupActivity{Group: "default/pool/own", Requests: 10}
		priced   = client.GroupActivity{Group: "default/source/list", Tier: 1, Requests: 10}
		blocked  = []client.BlockedGroup{{Namespace: "default", Group: "pool/own"}}
		refusals = &client.InspectedActivity{UnmirroredRefusals: 12}
	)
	timeouts := func(tries int64) []client.Rejection { return []client.Rejection{{Sign: "timeout", Tries: tries}} }

	for name, c := range map[string]struct {
		inference inference
		row       row
		want      confidence
	}{
		"every try of a request has failed": {
			failsEveryRequest, row{Requests: 1, Failures: 1, Rejections: timeouts(4)}, certain,
		},
		"one try has failed": {
			failsEveryRequest, row{Requests: 1, Failures: 1, Rejections: timeouts(1)}, hedged,
		},
		"a site that fails has served before": {
			failsEveryRequest,
			row{Requests: 1, Failures: 1, Rejections: timeouts(4), LastPageAt: earlier}, hedged,
		},
		"some requests work": {
			failsEveryRequest, row{Requests: 2, Failures: 1, Rejections: timeouts(4)}, unsaid,
		},

		"a blocked group has got no page": {blocksGroups, row{BlockedGroups: blocked}, certain},
		"a blocked group has got pages":   {blocksGroups, row{BlockedGroups: blocked, LastPageAt: earlier}, hedged},
		"each of its exits is banned": {
			blocksGroups,
			row{BlockedGroups: blocked, LastPageAt: earlier, BannedGroups: []string{own.Group}}, certain,
		},

		"only refusals":              {refusesHandshake, row{Inspected: refusals}, hedged},
		"the handshake has been met": {refusesHandshake, row{Inspected: refusals, LastPageAt: earlier}, unsaid},

		"a stated rate per exit": {
			needsMoreExits,
			row{OnlyProxy: "a", Pacing: []client.PacedTarget{{PerExit: "1/s", Waiting: 1}}}, certain,
		},
		"a learned rate per exit": {
			needsMoreExits,
			row{OnlyProxy: "a", Pacing: []client.PacedTarget{{LearnedPerExit: "1/s", Waiting: 1}}}, hedged,
		},
		"a total rate": {
			needsMoreExits,
			row{OnlyProxy: "a", Pacing: []client.PacedTarget{{Total: "1/s", Waiting: 1}}}, unsaid,
		},

		"two tiers are in use": {movedUp, row{Groups: groups{own, priced}}, certain},
		"another group is used up": {
			movedUp, row{Groups: groups{priced}, BannedGroups: []string{own.Group}}, hedged,
		},
		"a single priced list has a ban": {movedUp, row{Groups: groups{priced}, ExitsInCooldown: 1}, unsaid},
		"a single priced list is banned": {
			movedUp, row{Groups: groups{priced}, BannedGroups: []string{priced.Group}}, unsaid,
		},

		"URLs are forbidden": {
			forbiddenShare, row{Findings: []client.SiteFinding{{Conclusion: "forbids"}}}, certain,
		},
		"URLs may be forbidden": {
			forbiddenShare, row{Findings: []client.SiteFinding{{Conclusion: "forbids", Unsure: true}}}, hedged,
		},
		"a limit has its status": {
			forbiddenShare, row{Findings: []client.SiteFinding{{Conclusion: "limits", Sign: "403"}}}, unsaid,
		},
	} {
		if got := c.inference.evidence(describer{row: &c.row, shorten: shorten}); got != c.want {
			t.Errorf("%s: the confidence is %d, want %d", name, got, c.want)
		}
	}
}

func TestASlowdownNamesTheWayToOverruleIt(t *testing.T) {
	cluster, run, remote := Installation{}, Installation{Kind: Run}, Installation{Kind: Remote, Program: "./epx"}
	served := Installation{
		Kind: Serve, Program: "epx --data-dir d",
		FileOf: func(_, _, name string) string { return map[string]string{"filed": "/srv/a.yaml"}[name] },
	}

	paused := func(site, anyHostSite string) client.SiteFinding {
		return client.SiteFinding{Conclusion: "failing", PausedExits: 2, Site: site, AnyHostSite: anyHostSite}
	}
	for name, c := range map[string]struct {
		finding client.SiteFinding
		learned string
		in      Installation
		want    string
	}{
		"a learned rate": {
			client.SiteFinding{Conclusion: "limits"},
			"4/s",
			cluster,
			"run: epx create site shop.example --no-learning --namespace team",
		},
		"the Site of the rate flags": {
			paused("", SiteOfRateFlags), "", run, "add -f site-shop.example.yaml",
		},
		"a login": {
			client.SiteFinding{Conclusion: "limits", Login: true},
			"",
			run,
			"--no-learning --dry-run > site-shop.example.yaml",
		},
		"paused exits": {
			client.SiteFinding{Conclusion: "testing", PausedExits: 2, Site: "shop"},
			"",
			cluster,
			"to Disabled with: epx edit site shop",
		},
		"a Site in a file": {
			client.SiteFinding{Conclusion: "failing", PausedExits: 2, Site: "shop"},
			"",
			run,
			"in the file with the Site shop.",
		},
		"refused URLs": {
			client.SiteFinding{Conclusion: "limits", Login: true, ForbiddenPath: "/admin/"},
			"",
			run,
			"--forbidden-path /admin/ --dry-run",
		},
		"refused files": {
			client.SiteFinding{Conclusion: "forbids", ForbiddenPath: "/img/", Site: "shop"},
			"",
			cluster,
			"pathPrefix: /img/}, result: ok} with",
		},
		"a new file": {
			paused("", ""), "", run, "add -f site-shop.example.yaml to the existing flags of epx run:",
		},
		"epx serve": {
			paused("", ""), "", served,
			"by mistake, run: epx --data-dir d create site shop.example --no-learning --namespace team",
		},
		"a stored Site": {
			paused("shop", ""), "", served, "with: epx --data-dir d edit site shop --namespace team",
		},
		"a served file":   {paused("filed", ""), "", served, "in the Site filed in /srv/a.yaml. "},
		"another machine": {paused("shop", ""), "", remote, "administrator can do that with: epx edit site shop"},
		"a Site for *": {
			paused("", "polite"), "", cluster, "create site shop.example --from polite --no-learning",
		},
		"a run's Site for *":  {paused("", "polite"), "", run, "replaces the Site polite for * at this host"},
		"a stated end":        {finding: client.SiteFinding{Conclusion: "limits", PausedExits: 2, EndsInSeconds: 60}},
		"a probable ban":      {finding: client.SiteFinding{Conclusion: "testing", PausedExits: 2, Seconds: 60}},
		"only forbidden URLs": {finding: client.SiteFinding{Conclusion: "forbids"}},
	} {
		c.finding.Namespace = "team"
		c.finding.Target = "shop.example"
		row := client.ActivityRow{
			Findings: []client.SiteFinding{c.finding},
			Pacing:   []client.PacedTarget{{LearnedPerExit: c.learned}},
		}

		var got string
		if slowdown := Describe(&row, shorten).Slowdown; slowdown != nil {
			remedy := slowdown.Remedy(c.in)
			got = remedy.Text + " " + remedy.Command
		}

		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
		if strings.Contains(got, "for *") && (c.finding.AnyHostSite == "" || c.finding.AnyHostSite == SiteOfRateFlags) {
			t.Errorf("%s: %q speaks of a Site that does not exist", name, got)
		}
	}
}
