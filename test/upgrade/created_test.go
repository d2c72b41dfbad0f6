package upgrade

import (
	"maps"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// createSitesAndBudgets uses each command that stores an object. The Site demo refuses images, and
// the Budget tiny is spent by one page.
const createSitesAndBudgets = `eval "$(epx env)"
	host=${HTTPS_ORIGIN#https://}
	epx create site demo --host "${host%:*}" --refuse image --rate 50/s --cooldown 30m
	epx create site applied.example --expect 'class="price"' --dry-run | epx apply -f -
	epx create site deleted.example --rate 5/s
	epx delete site deleted.example
	epx create token agent
	epx create token visitor
	epx create budget tiny --principal agent --limit 1k/month
	epx create budget team --principal default --limit 50G/month`

func TestServe_KeepsCreatedSitesAndBudgetsThroughAnUpgrade(t *testing.T) {
	tier.Full(t, "builds a release")
	eachReleaseSince(t, "b67b3b75", upgradeWithCreatedObjects) // the first release that stores them
}

func upgradeWithCreatedObjects(t *testing.T, release string) {
	sh := installEpx(t, release)
	sh.run(`epx serve --demo --detach --save --listen "$1" --api-listen "$2"`, ports.Address(t), ports.Address(t))
	sh.run(createSitesAndBudgets)
	eventually.True(t, "the Budget tiny being spent", func() bool {
		return strings.Contains(requestAs(sh, "agent", "document"), "budget_exhausted")
	})
	checkCreatedObjectsApply(sh)

	// The new epx replaces the release's while epx serve of the release is still running.
	sh.run("cp bin/epx released-epx && mv new/epx bin/epx")
	sh.run("epx create site during.example --rate 5/s; epx create budget team --limit 60G/month")
	checkSummaryOfARun(sh, "epx")
	before := observeCreatedObjects(sh)
	spent := sh.run(`epx get budgets -o json | jq -e '.[] | select(.metadata.name == "tiny").status.spentBytes'`)

	sh.run("epx down")
	sh.run(restartServe)

	before.keptIn(t, observeCreatedObjects(sh))
	sh.run(`epx get budgets -o json | jq -e --argjson spent "$1" '.[] | select(.metadata.name == "tiny").status.spentBytes >= $spent'`, spent)
	checkCreatedObjectsApply(sh)
	checkSummaryOfARun(sh, "./released-epx")

	// The commands can still change the objects, and a change keeps the other objects.
	sh.run("epx delete site applied.example; epx create budget tiny --limit 1G/month")
	const want = "demo during.example team tiny"
	if got := sh.run(`{ epx get sites -o json; epx get budgets -o json; } | jq -rs 'add | map(.metadata.name) | sort | join(" ")'`); got != want {
		t.Errorf("the Sites and Budgets are %q, want %q", got, want)
	}
	eventually.True(t, "a page under the raised Budget", func() bool {
		return strings.HasSuffix(requestAs(sh, "agent", "document"), "status 200")
	})
}

// observeCreatedObjects returns the Sites and Budgets in use, without their status.
func observeCreatedObjects(sh shell) fields {
	f := outputOf(sh, "get sites", "get budgets")
	maps.DeleteFunc(f, func(path string, _ any) bool { return strings.Contains(path, ".status.") })
	return f
}

// requestAs sends an inspected request with that Sec-Fetch-Dest to the demo's site. It returns the
// response's head and body, followed by "status" and the status code.
func requestAs(sh shell, principal, destination string) string {
	return sh.run(`eval "$(epx env | grep HTTPS_ORIGIN)"
		epx run --as "$1" --inspect -- curl -si --noproxy '' -w 'status %{http_code}' -H "Sec-Fetch-Dest: $2" "$HTTPS_ORIGIN/shop/1" || true`,
		principal, destination)
}

// checkCreatedObjectsApply checks that the gateway enforces the Site demo and the Budget tiny.
func checkCreatedObjectsApply(sh shell) {
	sh.t.Helper()
	for _, c := range []struct{ principal, destination, want string }{
		{"visitor", "document", "status 200"},
		{"visitor", "image", "refused_by_site_rule"},
		{"agent", "document", "budget_exhausted"},
	} {
		if got := requestAs(sh, c.principal, c.destination); !strings.Contains(got, c.want) {
			sh.t.Errorf("the %s of %s lacks %q:\n%s", c.destination, c.principal, c.want, got)
		}
	}
}

// checkSummaryOfARun checks that program can follow a run through epx serve of another release.
func checkSummaryOfARun(sh shell, program string) {
	sh.t.Helper()
	got := sh.run(`eval "$(epx env)"
		"$1" run --inspect --max-lost 0 --min-pages 2 --summary-file summary.json -- curl -fsS --noproxy '' "$HTTPS_ORIGIN/shop/[1-2]" >/dev/null
		jq -c '[.incomplete, .counts.pages, .lost.count]' summary.json`, program)
	if want := "[false,2,0]"; got != want {
		sh.t.Errorf("the summary of %s has incomplete, pages and losses %s, want %s", program, got, want)
	}
}
