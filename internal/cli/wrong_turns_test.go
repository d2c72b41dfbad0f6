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
