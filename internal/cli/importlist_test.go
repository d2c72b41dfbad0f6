package cli

import (
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
)

func TestImport(t *testing.T) {
	list := writeFile(t, t.TempDir(), "list.txt", "a.test:3128\nb.test:3128\n")
	mixed := writeFile(t, t.TempDir(), "mixed.txt", "socks4://a.test:1080\nb.test:3128\n")
	runSteps(t, fakeCluster(t), []step{
		{"import zzz zzz", exit.Invalid, `^[^z]*give one list, not 2[^z]*$`},
		{"import --unknown", exit.Invalid, `unknown flag: --unknown`},
		{"import --max-concurrent-leases many", exit.Invalid, `"--max-concurrent-leases" flag`},
		{"__complete import --format c", 0, `(?m)^csv$`},
		{"import " + list, exit.Invalid, `--source is required`},
		{"import --dry-run -o json " + list, 0, `"host": "b.test"`},
		{"import --dry-run -o json " + mixed, exit.Invalid, `line 1: the scheme.*\n.*--skip-invalid`},
		{"import --dry-run -o json --skip-invalid " + mixed, 0, `(?s)skipped 1 .*line 1: the scheme.*"host": "b.test"`},
		{"import --source acme " + list, 0, `2 `},
		{"get sources", 0, `\nacme +0/2`},
		{"delete source acme", 0, `Deleted the source acme`},
		{"get sources", 0, `There are no imported lists`},
	})
}

func TestImport_RefusesToDropOrChangeAnAttributeThatABudgetSelects(t *testing.T) {
	again := "import --source acme " + writeFile(t, t.TempDir(), "list.txt", "a.test:3128\nb.test:3128\n")
	const refusal = `budget resi would no longer cover.*nothing was changed.*--attr kind=resi.*--force`
	runSteps(t, fakeCluster(t), []step{
		{again + " --attr kind=resi --attr team=shop", 0, `2 `},
		{"create budget resi --attr kind=resi --limit 1G/day --no-wait", 0, `Created`},
		{again, exit.Invalid, refusal},
		{again + " --dry-run", exit.Invalid, refusal},
		{again + " --attr kind=resi", 0, `^[^\n]*attributes.team: shop -> \(unset\)\n[^W]`},
		{again + " --attr kind=dc", exit.Invalid, refusal},
		{again + " --attr kind=dc --force", 0, `budget resi no longer covers`},
		{again + " --attr kind=resi", 0, `kind: dc -> resi`},
		{again + " --force", 0, `budget resi no longer covers`},
	})
}

func TestImport_LetsTheListMoveAnEntryOutOfABudget(t *testing.T) {
	dir := t.TempDir()
	in := func(country string) string {
		return "import --source acme " + writeFile(t, dir, country+".csv", "host,port,country\na.test,3128,"+country+"\n")
	}
	runSteps(t, fakeCluster(t), []step{
		{in("de"), 0, `1 `},
		{"create budget de --attr country=de --limit 1G/day --no-wait", 0, `Created`},
		{in("fr"), 0, `budget de no longer covers`},
	})
}
