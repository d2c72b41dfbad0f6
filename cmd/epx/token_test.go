//go:build linux

package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

func tokenLifecycle(u *user) {
	token := u.epx("create", "token", "agent", "--allow-host", "127.0.0.1,Shop.Example.", "--attr", "country=de")
	proxy := u.epx("url", "--as", "agent")
	u.mustExit(proxy)
	if own := u.in(u.t, "DISCOVERY_TOKEN="+token).epx("url"); own != proxy || !strings.Contains(proxy, "//agent:") {
		u.t.Errorf("the token gives the URL %s, and --as gives %s", own, proxy)
	}
	for _, format := range []string{"", "json", "yaml"} {
		if listed := u.epx("get", "tokens", "--output="+format); !strings.Contains(listed, "shop.example") ||
			strings.Contains(listed, token) {
			u.t.Errorf("the list is %s", listed)
		}
	}

	var administrator map[string]string
	u.decode(&administrator, "env")
	inherited := []string{"EPX_DATA_DIR=" + u.dir}
	for _, name := range []string{"KUBECONFIG", "EGRESS_API", "DISCOVERY_TOKEN", "EGRESS_GATEWAY"} {
		inherited = append(inherited, name+"="+administrator[name])
	}
	env := u.in(u.t, inherited...).epx("run", "--as", "agent", "--", "env")
	for _, secret := range []string{u.dir, administrator["DISCOVERY_TOKEN"], administrator["EGRESS_GATEWAY"], token} {
		if strings.Contains(env, secret) || !strings.Contains(env, "EGRESS_GATEWAY="+proxy) {
			u.t.Errorf("looking for %s, the command's environment is:\n%s", secret, env)
		}
	}

	if changed := u.epx("create", "token", "agent", "--allow-host", "shop.example",
		"--attr", "country=de"); strings.Contains(changed, token) {
		u.t.Errorf("the token was shown again: %s", changed)
	}
	eventually.True(u.t, "the changed list applies", func() bool {
		_, err := u.exit(proxy)
		return err != nil && strings.Contains(err.Error(), "403 host_not_allowed")
	})
	eventually.True(u.t, "the refusal is listed", func() bool {
		return strings.Contains(u.epx("requests", "--result", "failed"), "host_not_allowed")
	})
	u.epx("delete", "token", "agent")
	u.in(u.t, "DISCOVERY_TOKEN="+token).expect(3, "rejected the token", "url")
	u.expect(4, "there is no token agent", "run", "--as", "agent", "--", "true")
}

// withTokens returns a user whose epx up has been stopped with that token file.
func withTokens(t *testing.T, file string) *user {
	u := newUser(t)
	os.MkdirAll(filepath.Join(u.dir, "keys"), 0o700)
	os.WriteFile(filepath.Join(u.dir, "epx.json"),
		[]byte(`{"version": 1, "discoveryToken": "the-administrators-token"}`), 0o600)
	os.WriteFile(filepath.Join(u.dir, "keys/tokens.yaml"), []byte(file), 0o600)
	return u
}

func TestTokens_ConcurrentAndKilledCommandsLoseNothing(t *testing.T) {
	t.Parallel()
	u := withTokens(t, `tokens: [{name: "no", token: ABCDEFGHIJKLMNOPQRSTUVWXYZ}]`)

	// This is what a command leaves that is killed while it writes.
	os.WriteFile(filepath.Join(u.dir, "keys/tokens.partial"), []byte(strings.Repeat("tokens: [", 1000)), 0o600)
	var commands []*exec.Cmd
	for i := range 16 {
		commands = append(commands,
			u.command("create", "token", fmt.Sprint("agent-", i), "--allow-host", "shop.example"))
		if err := commands[i].Start(); err != nil {
			t.Fatal(err)
		}
	}

	created := []string{"no"}
	for i, cmd := range commands {
		killed := i%4 == 1
		if killed {
			cmd.Process.Kill()
		}

		if err := cmd.Wait(); err == nil {
			created = append(created, fmt.Sprint("agent-", i))
		} else if !killed {
			t.Errorf("command %d: %v", i, err)
		}
	}

	var listed []struct{ Name string }
	u.decode(&listed, "get", "tokens")
	for _, name := range created {
		if !slices.Contains(listed, struct{ Name string }{name}) {
			t.Errorf("%s is not among %v", name, listed)
		}
	}
}

// TestEnvAs_CommandsOnTheHostShowOnlyWhatThePrincipalMaySee tries each shell that epx env --as can leave.
func TestEnvAs_CommandsOnTheHostShowOnlyWhatThePrincipalMaySee(t *testing.T) {
	t.Parallel()
	for _, command := range []string{"serve", "up"} {
		t.Run(command, func(t *testing.T) {
			t.Parallel()
			if command == "up" {
				tier.Full(t, "it starts a control plane")
			}
			host := newUser(t)
			host.epx(append([]string{
				command, "--demo", "--detach", "--public-host=localhost",
				"--tls-listen", ports.Address(t), "--api-tls-listen", ports.Address(t),
			}, host.listen...)...)
			administrator := host.variables()
			if origin := administrator["ORIGIN"]; command == "up" {
				host.epx("import", origin+"/vendor.txt", "--source=list", "--probe-url", origin, "--probe-interval=5s")
			}
			host.ready(3)
			for _, name := range []string{"alice", "bobby"} {
				host.epx("create", "token", name)
				host.epx("create", "budget", "of-"+name, "--principal", name, "--limit=1G/day")
			}
			host.epx("create", "budget", "of-bobby-too", "--principal=bobby-too", "--limit=1G/day") // It needs attention.

			alice := host.variables("--as=alice")
			token := "DISCOVERY_TOKEN=" + alice["DISCOVERY_TOKEN"]
			public := []string{token, "EGRESS_API=" + alice["EGRESS_API"], "EGRESS_PINNED_KEY=" + alice["EGRESS_PINNED_KEY"]}
			for name, env := range map[string][]string{
				"only the token":        {token},
				"the local API":         {token, "EGRESS_API=" + administrator["EGRESS_API"]},
				"after epx env":         append([]string{"KUBECONFIG=" + administrator["KUBECONFIG"]}, public...),
				"with a data directory": append([]string{"EPX_DATA_DIR=" + host.dir}, public...),
			} {
				t.Run(name, func(t *testing.T) { aliceSeesOnlyHerOwn(host.in(t, env...)) })
			}
		})
	}
}

func aliceSeesOnlyHerOwn(u *user) {
	u.awaitText(true, "of-alice", "get", "budgets")
	for _, line := range []string{"get budgets", "status", "status -o json", "top"} {
		if r := u.run("", strings.Fields(line)...); r.code != 0 || strings.Contains(r.stdout+r.stderr, "bobby") {
			u.t.Errorf("epx %s: %+v", line, r)
		}
	}
	for _, line := range []string{
		"get tokens", "get pools", "logs", "create token carol", "create budget of-bobby --limit=2G/day", "delete budget missing",
	} {
		u.expect(3, "DISCOVERY_TOKEN is not the administrator's", strings.Fields(line)...)
	}

	link, stop := u.startConsole()
	defer stop()
	if page := linkShows(u.t, link, "/", "Nothing needs attention"); strings.Contains(page, "bobby") {
		u.t.Errorf("the console shows %s", page)
	}

	// These name whom they act as.
	u.expect(0, "bobby:", "url", "--as=bobby")
	u.expect(0, "export DISCOVERY_TOKEN=", "env")
}
