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
