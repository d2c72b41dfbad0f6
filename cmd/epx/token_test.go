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
		if listed := u.epx("get", "tokens", "--output="+format); !strings.Contains(listed, "shop.example") || strings.Contains(listed, token) {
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
		if strings.Contains(env, secret) || !strings.Contains(env, "https_proxy="+proxy) {
			u.t.Errorf("looking for %s, the command's environment is:\n%s", secret, env)
		}
	}

	if changed := u.epx("create", "token", "agent", "--allow-host", "shop.example", "--attr", "country=de"); strings.Contains(changed, token) {
		u.t.Errorf("the token was shown again: %s", changed)
	}
	eventually.True(u.t, "the changed list applies", func() bool {
		_, err := u.exit(proxy)
		return err != nil && strings.Contains(err.Error(), "403 host_not_allowed")
	})
	eventually.True(u.t, "the refusal is listed", func() bool { return strings.Contains(u.epx("requests", "--result", "failed"), "host_not_allowed") })
	u.epx("delete", "token", "agent")
	u.in(u.t, "DISCOVERY_TOKEN="+token).expect(3, "rejected the token", "url")
	u.expect(4, "there is no token agent", "run", "--as", "agent", "--", "true")
}

// withTokens returns a user whose epx up has been stopped with that token file.
func withTokens(t *testing.T, file string) *user {
	u := newUser(t)
	os.MkdirAll(filepath.Join(u.dir, "keys"), 0o700)
	os.WriteFile(filepath.Join(u.dir, "epx.json"), []byte(`{"version": 1, "discoveryToken": "the-administrators-token"}`), 0o600)
	os.WriteFile(filepath.Join(u.dir, "keys/tokens.yaml"), []byte(file), 0o600)
	return u
}

// storedTokens is a file that epx has written. Every later release must read it.
const storedTokens = `tokens:
  - name: "no"
    namespaces:
      - crawl
    selector:
      country: "no"
    observer: true
    hosts:
      allow:
        - 2001:db8::1
        - xn--bcher-kva.example
      deny:
        - ads.xn--bcher-kva.example
    token: ABCDEFGHIJKLMNOPQRSTUVWXYZ
`

func TestTokens_BadInputChangesNothing(t *testing.T) {
	t.Parallel()
	u := withTokens(t, storedTokens)
	u.expect(2, "--allow-host must be one host", "create", "token", "a", "--allow-host", "")
	u.expect(2, "covers its subdomains", "create", "token", "a", "--deny-host", "*.example")
	u.expect(2, "must not be default", "create", "token", "default")
	u.expect(2, "would remove; pass --allow-host", "create", "token", "no", "--deny-host", "a.example")
	u.expect(2, "--dry-run", "create", "token", "a", "--context", "cluster")
	u.expect(4, "there is no token other", "delete", "token", "no", "other")
	u.expect(2, "--as is empty", "run", "--as", "", "--", "true")
	u.expect(3, "not running", "url", "--as", "no")
	entry := u.epx("create", "token", "no", "--dry-run", "--context", "cluster", "-n", "crawl", "--attr", "country=no", "--observer",
		"--allow-host", "Bücher.example", "--allow-host", "[2001:DB8::1]", "--deny-host", "ads.bücher.example")
	if before, _, _ := strings.Cut(storedTokens, "token: "); !strings.HasPrefix(entry, before) {
		t.Errorf("the entry is:\n%s", entry)
	}
	u.epx("create", "token", "brief")
	u.epx("delete", "token", "brief")
	if file, _ := os.ReadFile(filepath.Join(u.dir, "keys/tokens.yaml")); string(file) != storedTokens {
		t.Errorf("the file has become:\n%s", file)
	}
	withTokens(t, storedTokens[:60]).expect(1, "tokens.yaml is damaged", "create", "token", "a")
	newUser(t).expect(3, "start it with epx up, or use epx serve for a list", "create", "token", "a")
}

func TestTokens_ConcurrentAndKilledCommandsLoseNothing(t *testing.T) {
	t.Parallel()
	u := withTokens(t, storedTokens)
	// This is what a command leaves that is killed while it writes.
	os.WriteFile(filepath.Join(u.dir, "keys/tokens.partial"), []byte(strings.Repeat("tokens: [", 1000)), 0o600)
	var commands []*exec.Cmd
	for i := range 16 {
		commands = append(commands, u.command("create", "token", fmt.Sprint("agent-", i), "--allow-host", "shop.example"))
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
