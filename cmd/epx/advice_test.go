//go:build linux

package main

import (
	"bytes"
	"encoding/json"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

func TestServe_AdviceWorksAndKeepsABudgetSpent(t *testing.T) {
	t.Parallel()
	u := newUser(t)
	file := u.write("crawl.yaml", siteWithRule("418")+budgetOf("2k"))
	u.serveDemo("-f", "crawl.yaml", "--save")
	followAdvice(u, func() { u.serveDemo() })
	status := u.statusAbout(gatewayapi.Finding{
		Host: "127.0.0.2", Conclusion: gatewayapi.RuleMatchesAll, Sign: "rules[0]",
	})
	if err := hasAll(status, []string{
		"correct rules[0] in the Site shop in " + file, "resume it sooner; to change it, edit " + file,
	}); err != nil {
		t.Errorf("the advice does not name the file: %v", err)
	}
}

func TestUp_AdviceWorksAndKeepsABudgetSpent(t *testing.T) {
	tier.Full(t, startsItsOwn)
	t.Parallel()
	u := startDemo(t)
	u.epx("create", "pool", "de", "--replicas=1")
	u.epx("apply", "-f", u.write("crawl.yaml", budgetOf("2k")))
	followAdvice(u, func() { u.up() })
}

// followAdvice spends the Budget traffic, and runs the command that epx status prints for each kind
// of finding. It then stops the installation and calls start.
func followAdvice(u *user, start func()) {
	t := u.t
	u.epx("create", "token", "team")
	team := u.epx("url", "--as=team")
	isRefused := func() bool {
		_, err := u.exit(team)
		return err != nil && strings.Contains(err.Error(), "budget_exhausted")
	}
	eventually.True(t, "the Budget being spent", func() bool {
		return isRefused() && strings.Contains(u.epx("get", "budgets"), " Spent ")
	})
	spent := u.budget("traffic").Status.SpentBytes
	staysSpent := func(after string) {
		if !isRefused() || u.budget("traffic").Status.SpentBytes < spent {
			t.Fatalf("the Budget is not spent after %s", after)
		}
	}
	u.epx("create", "site", "known.example", "--max-tries=2")
	editor := u.in(t, `EDITOR=sed -i -e 's/maxTries: 2/maxTries: 3/;t' -e 's/maxTries: 3/maxTries: 2/'`)

	unknown := gatewayapi.UnknownPage
	for _, c := range []struct {
		finding gatewayapi.Finding
		want    string
	}{
		{gatewayapi.Finding{
			Host: "a.example", Conclusion: unknown, Page: gatewayapi.Page{RuleText: "<title>Hold on</title>"},
		}, "Created the site a.example."},
		{gatewayapi.Finding{
			Host: "intranet", Conclusion: unknown, Page: gatewayapi.Page{Redirect: true, RuleText: "/verify"},
		}, "Created the site intranet."},
		{gatewayapi.Finding{
			Host: "b.example", Conclusion: unknown, Sign: "302", Page: gatewayapi.Page{Redirect: true},
		}, "Created the site b.example."},
		{gatewayapi.Finding{Host: "c.example", Conclusion: unknown}, "Created the site c.example."},
		{
			gatewayapi.Finding{Host: "d.example", Conclusion: gatewayapi.Failing, Exits: 1},
			"Created the site d.example.",
		},
		{
			gatewayapi.Finding{Host: "e.example", Conclusion: gatewayapi.Forbids, ForbiddenPath: "/admin/"},
			"Created the site e.example.",
		},
		{
			gatewayapi.Finding{Host: "f.example", Conclusion: gatewayapi.SharedLimit, Hosts: 12, Header: "X-Shop:a b"},
			"Created the site platform-x-shop-a-b.",
		},
		{
			gatewayapi.Finding{Host: "known.example", Conclusion: gatewayapi.RuleMatchesAll, Sign: "rules[0]"},
			"Updated the site known.example.",
		},
		{
			gatewayapi.Finding{Host: "www.known.example", Conclusion: gatewayapi.Failing, Exits: 1},
			"Updated the site known.example.",
		},
	} {
		status := u.statusAbout(c.finding)
		if got := editor.runAdvice(status); !strings.Contains(got, c.want) || strings.Contains(status, "for *") {
			t.Errorf("the advice in\n%s\nprints %q, want %q", status, got, c.want)
		}
		staysSpent(status)
	}

	u.epx("create", "site", "polite", "--host=*", "--max-tries=2", "--max-tier=0",
		"--rate=50/s", "--robots=examplebot", "--refuse=image",
		"--banned-status=418", "--cooldown=7m")
	status := u.statusAbout(gatewayapi.Finding{
		Host: "g.example", Conclusion: gatewayapi.RuleMatchesAll, Sign: "rules[0]",
	})
	if got := editor.runAdvice(status); !strings.Contains(got, "Updated the site polite.") {
		t.Errorf("the advice in\n%s\nprints %q", status, got)
	}
	followAdviceBesidePolite(u)

	u.epx("create", "budget", "typo", "--principal=taem", "--limit=1G/day")
	_, command, _ := strings.Cut(u.run("", "status").stdout, "with epx get tokens; to change it, run epx ")
	command, _, _ = strings.Cut(command, "\n")
	u.in(t, "EDITOR=sed -i s/taem/team/").expect(0, "Updated the budget", strings.Fields(command)...)
	if status := u.epx("status"); strings.Contains(status, "has a token") {
		t.Errorf("after the correction, epx status says:\n%s", status)
	}
	staysSpent(command)

	sites := u.names("sites")
	u.epx("down")
	start()
	eventually.True(t, "a proxy working again", func() bool { _, err := u.exit(u.epx("url")); return err == nil })
	staysSpent("a restart")
	if got := u.names("sites"); got != sites {
		t.Errorf("a restart has changed the Sites from %q to %q", sites, got)
	}
}

// followAdviceBesidePolite follows the advice for hosts that the Site polite governs, which must
// keep all of its settings.
func followAdviceBesidePolite(u *user) {
	for _, c := range []struct {
		finding gatewayapi.Finding
		change  func(*v1alpha1.SiteSpec)
	}{
		{
			gatewayapi.Finding{
				Host: "g.example", Conclusion: gatewayapi.UnknownPage,
				Page: gatewayapi.Page{RuleText: "Hold on"},
			},
			func(s *v1alpha1.SiteSpec) {
				rule := v1alpha1.SiteRule{
					Match: v1alpha1.ResponseMatch{BodyContains: "Hold on"}, Result: v1alpha1.SiteResultBanned,
				}
				s.Rules = slices.Insert(s.Rules, 0, rule)
			},
		},
		{
			gatewayapi.Finding{Host: "h.example", Conclusion: gatewayapi.Failing, Exits: 1},
			func(s *v1alpha1.SiteSpec) { s.Learning = v1alpha1.LearningDisabled },
		},
	} {
		printed := u.runAdvice(u.statusAbout(c.finding))
		want := u.siteSpec("polite")
		want.Hosts = []v1alpha1.SiteHost{v1alpha1.SiteHost(c.finding.Host)}
		c.change(&want)
		if got := u.siteSpec(c.finding.Host); !reflect.DeepEqual(got, want) ||
			got.Robots == nil || strings.Contains(printed, "loses") {
			u.t.Errorf("the advice prints %q and creates\n%+v, want\n%+v", printed, got, want)
		}
	}
	u.expect(4, `--from: there is no site "rude"`, "create", "site", "i.example", "--from=rude")
}

func (u *user) siteSpec(name string) v1alpha1.SiteSpec {
	u.t.Helper()
	var sites []v1alpha1.Site
	u.decode(&sites, "get", "sites")
	i := slices.IndexFunc(sites, func(s v1alpha1.Site) bool { return s.Name == name })
	if i < 0 {
		u.t.Fatalf("there is no Site %s", name)
	}
	return sites[i].Spec
}

// statusAbout reports a finding as a second gateway would, and returns the output of epx status.
func (u *user) statusAbout(f gatewayapi.Finding) string {
	var state struct{ GatewayToken, API string }
	for _, name := range []string{"epx.json", "running.json"} {
		data, _ := os.ReadFile(filepath.Join(u.dir, name))
		if err := json.Unmarshal(data, &state); err != nil {
			u.t.Fatal(err)
		}
	}

	f.Namespace = "default"
	f.Principal = "default"
	report, _ := json.Marshal(gatewayapi.Report{Findings: []gatewayapi.Finding{f}})
	req, _ := http.NewRequestWithContext(u.t.Context(), http.MethodPost,
		state.API+gatewayapi.ReportPath+gatewayapi.Query("second"), bytes.NewReader(report))
	req.Header.Set("Authorization", "Bearer "+state.GatewayToken)

	res, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(req)
	if err != nil {
		u.t.Fatal(err)
	}
	res.Body.Close()
	return u.epx("status")
}

// runAdvice gives a shell the only line of status that is a command, and returns what that prints.
func (u *user) runAdvice(status string) string {
	u.t.Helper()
	var commands []string
	for line := range strings.Lines(status) {
		if strings.HasPrefix(strings.TrimSpace(line), binaries) {
			commands = append(commands, line)
		}
	}

	if len(commands) != 1 {
		u.t.Fatalf("there are %d commands in\n%s", len(commands), status)
	}

	shell := exec.CommandContext(u.t.Context(), "sh", "-c", commands[0])
	shell.Env = u.env
	shell.Dir = u.home
	printed, err := shell.CombinedOutput()
	if err != nil {
		u.t.Fatalf("%s: %v\n%s", commands[0], err, printed)
	}
	return string(printed)
}
