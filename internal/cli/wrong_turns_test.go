package cli

import (
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

// typedProxy is an argument whose password no message may repeat.
const typedProxy = "http://joe:zzz@127.0.0.1:1"

func commandsWithoutChildren(cmd *cobra.Command) (leaves []*cobra.Command) {
	if !cmd.HasSubCommands() {
		return []*cobra.Command{cmd}
	}
	for _, child := range cmd.Commands() {
		leaves = append(leaves, commandsWithoutChildren(child)...)
	}
	return leaves
}

func TestArguments_EveryCommandExplainsAWrongNumber(t *testing.T) {
	fromCobra := regexp.MustCompile(`arg\(s\)|unknown command|invalid argument`)
	for _, cmd := range commandsWithoutChildren(newRoot(&factory.Factory{})) {
		for _, args := range [][]string{nil, {typedProxy}, {typedProxy, typedProxy, typedProxy}} {
			err := cmd.ValidateArgs(args)
			if err != nil && (fromCobra.MatchString(err.Error()) || strings.Contains(err.Error(), "zzz")) {
				t.Errorf("%s with %d arguments says: %v", cmd.CommandPath(), len(args), err)
			}
		}
	}

	isolate(t)
	runSteps(t, nil, []step{
		{"create budget", exit.Invalid, `name of the budget is missing; the form is epx create budget NAME --limit LIMIT\n`},
		{"delete token", exit.Invalid, `name of the token is missing; the form is epx delete token NAME\.\.\.\n`},
		{"scale pool de 3", exit.Invalid, `takes one argument, but got 2.* the form is epx scale pool NAME\n`},
		{"ban a b", exit.Invalid, `takes one argument, but got 2`},
		{"apply objects.yaml", exit.Invalid, `takes only flags; the form is epx apply -f FILE\n`},
		{"requests shop.example", exit.Invalid, `takes only flags; a site belongs after --site\n`},
		{"get cooldowns shop.example", exit.Invalid, `a site belongs after --target\n`},
		{"help create budget", 0, `epx create budget NAME`},
		{"version 2", exit.Invalid, `^epx: epx version takes only flags\n`},
	})
}

func TestArguments_AFlagInPlaceOfAnArgumentShowsTheForm(t *testing.T) {
	isolate(t)
	runSteps(t, nil, []step{
		{"check --proxies list.txt", exit.Invalid, `--proxies; give that value without a flag; the form is epx check LIST`},
		{"check --list=list.txt", exit.Invalid, `the form is epx check LIST`},
		{"import --proxies list.txt", exit.Invalid, `the form is epx import \[FILE`},
		{"create site --name shop", exit.Invalid, `the form is epx create site NAME\n`},
		{"doctor --url https://shop.example/", exit.Invalid, `the form is epx doctor \[URL\]\n`},
		{"create budget b --proxies list.txt", exit.Invalid, `unknown flag: --proxies\n`},
	})
}

func TestArguments_RunNamesTheFlagForAnInputInPlaceOfTheCommand(t *testing.T) {
	isolate(t)
	dir := t.TempDir()
	list, objects := writeFile(t, dir, "list.txt", ""), writeFile(t, dir, "sites.yaml", "")
	runSteps(t, nil, []step{
		{"run " + list + " -- true", exit.Invalid, `a list of proxies belongs after --proxies`},
		{"run " + list + " --inspect true", exit.Invalid, `belongs after --proxies`},
		{"run " + writeFile(t, dir, "proxies", "") + " -- true", exit.Invalid, `belongs after --proxies`},
		{"run --proxies " + list + " " + objects + " -- true", exit.Invalid, `belongs after -f`},
		{"run " + typedProxy + " -- true", exit.Invalid, `^[^z]*belongs after --proxy,[^z]*$`},
		{"run 127.0.0.1:1:joe:zzz -- true", exit.Invalid, `^[^z]*belongs after --proxy,[^z]*$`},
		{"run https://vendor.example/list?key=zzz -- true", exit.Invalid, `^[^z]*after --proxies[^z]*-- curl URL[^z]*$`},

		// These are commands, although they cannot be run.
		{"run --proxies " + list + " " + writeFile(t, dir, "crawl.py", ""), 127, `permission denied`},
		{"run --proxies " + list + " no-such-program -- x", 127, `not found`},
	})
}

func TestArguments_AProxyInPlaceOfAListIsSentToTheRightPlace(t *testing.T) {
	isolate(t)
	address := servers.Site(t, servers.AnyPort, func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusProxyAuthRequired)
	})
	address = strings.TrimPrefix(address, "http://")

	for _, proxy := range []string{"http://joe:zzz@" + address, "joe:zzz@" + address, address + ":joe:zzz", address} {
		runSteps(t, nil, []step{
			{"check " + proxy, exit.Failed, `^[^z]*not a list of proxies, pass it to --proxy\n$`},
			{"import --source a --dry-run " + proxy, exit.Failed, `^[^z]*write it into a file[^z]*$`},
		})
	}
	runSteps(t, nil, []step{
		{"check socks5://joe:zzz@" + address, exit.Invalid, `^[^z]*pass it to --proxy\n$`},
		{"run --proxies " + address + ":joe:zzz -- true", exit.Failed, `^[^z]*pass it to --proxy\n$`},
	})
}

func TestArguments_NoErrorRepeatsALoginThatWasTyped(t *testing.T) {
	isolate(t)
	for _, proxy := range []string{typedProxy, "127.0.0.1:1:joe:zzz", `socks4://joe:"zzz=@proxy.test`} {
		for _, line := range []string{"", "help ", "check list.txt --timeout ", "check list.txt --timeout=", "apply -f "} {
			runSteps(t, nil, []step{{line + proxy, exit.Invalid, `^[^z]*\(hidden\)[^z]*$`}})
		}
	}
}

func TestArguments_NoErrorAboutAFileRepeatsALogin(t *testing.T) {
	isolate(t)
	dir := t.TempDir()
	t.Chdir(dir)
	list := writeFile(t, dir, "list.txt", "127.0.0.1:1\n")
	run := "run --proxies " + list

	for _, proxy := range []string{typedProxy, typedProxy + "/", "127.0.0.1:1:joe:zzz", "joe:zzz@127.0.0.1:1"} {
		for _, line := range []string{
			"run -f PROXY -- true",
			"run -fPROXY -- true",
			"run -o json --filename=PROXY -- true",
			run + " --site-ca-file PROXY -- true",
			run + " --summary-file missing/PROXY -- no-such-program",
			"check " + list + " --site-ca-file PROXY",
			"apply -fPROXY",
			"get proxies --kubeconfig PROXY",
			"status --data-dir PROXY",
		} {
			line = strings.Replace(line, "PROXY", proxy, 1)
			code, stdout, stderr := offline(t, "", strings.Fields(line)...)
			if code == 0 || stderr == "" || strings.Contains(stdout+stderr, "zzz") {
				t.Errorf("epx %s exits with %d and prints\n%s%s", line, code, stdout, stderr)
			}
		}
	}
}

func TestArguments_AnUnknownFlagIsNamedWithoutItsValue(t *testing.T) {
	for typed, want := range map[string]string{
		"-Ujoe:zzz":             "unknown flag: -U\n",
		"-Pzzz":                 "unknown flag: -P\n",
		"-x" + typedProxy:       "unknown flag: -x\n",
		"--user:joe:zzz":        "unknown flag: --user\n",
		"--proxy:" + typedProxy: "as in --proxy=VALUE\n",
		"--proxy " + typedProxy: "as in --proxy=VALUE\n",
		"---proxy:joe:zzz":      "bad flag syntax: ---proxy\n",
	} {
		code, _, stderr := offline(t, "", "check", "list.txt", typed)
		if code != exit.Invalid || !strings.Contains(stderr, want) || strings.Contains(stderr, "zzz") {
			t.Errorf("%s: got %d and %q, want %q", typed, code, stderr, want)
		}
	}
}

func TestArguments_RunDoesNotTakeTheValueOfABooleanFlagForTheCommand(t *testing.T) {
	isolate(t)
	// A command line that is accepted gets as far as this file.
	const run, accepted = "run -f missing.yaml ", `missing.yaml: `
	runSteps(t, nil, []step{
		{run + "--inspect true -- echo", exit.Invalid, `--inspect takes no separate value.* --inspect=true`},
		{run + "--inspect False --rate 1/s -- echo", exit.Invalid, `--inspect=true or --inspect=false`},
		{run + "--inspect true echo", exit.Invalid, `--inspect=true`},
		{run + "--mirror yes -- echo", exit.Invalid, `--mirror=true`},
		{run + "--forward enabled -- echo", exit.Invalid, `--forward=true`},
		{run + "-q 1 -- echo", exit.Invalid, `--quiet=true`},

		{run + "--inspect true", exit.Invalid, accepted},
		{run + "--inspect -- true -- more", exit.Invalid, accepted},
		{run + "--inspect=true true -- more", exit.Invalid, accepted},
		{run + "--inspect echo first -- more", exit.Invalid, accepted},
		{run + "--inspect env -- echo", exit.Invalid, accepted},
		{run + "--inspect no-such-program first -- more", 127, `not found`},
	})
}

func TestCheck_SuggestsViaWhereTheHostHasAProxyOfItsOwn(t *testing.T) {
	check := checkCommand(t, "joe", func(w http.ResponseWriter, host, _ string) {
		switch host {
		case "cut.test":
			panic(http.ErrAbortHandler)
		case "login.test":
			w.WriteHeader(http.StatusProxyAuthRequired)
		}
	})
	const cut = " --probe-url=http://cut.test/"

	t.Setenv("https_proxy", "")
	t.Setenv("HTTPS_PROXY", "")
	runSteps(t, nil, []step{{check + cut, exit.Failed, `no entry works[^\n]*\nLINE`}})

	t.Setenv("https_proxy", typedProxy)
	runSteps(t, nil, []step{
		{check + cut, exit.Failed, `^[^z]*no entry works.*\nhttps_proxy is set.* --via\n[^z]*$`},
		{check + cut + " --via 127.0.0.1:1", exit.Failed, `no entry works[^\n]*\nLINE`},
		// A proxy that asks for a login has been reached.
		{check + " --probe-url=http://login.test/", exit.Failed, `no entry works\nLINE`},
	})
}
