//go:build linux

package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const teamToken = "token-of-the-team-0123456789"

// TestRequestsAndLogs has an epx up of its own with a second gateway, because it restarts the programs.
func TestRequestsAndLogs(t *testing.T) {
	tier.Full(t, "it starts an epx up of its own, and restarts its programs")
	t.Parallel()
	u := newUser(t)
	tokens := filepath.Join(u.home, "tokens.yaml")
	os.WriteFile(tokens, []byte("tokens: [{name: team, token: "+teamToken+"}]"), 0o600)
	u.up("--demo", "--operator-arg=--token-file="+tokens)
	u.epx("create", "pool", "own", "--replicas", "3")
	u.ready(3)
	first, _ := url.Parse(u.epx("url", "--inspect"))
	second := *first
	second.Host = u.startSecondGateway()
	for _, gateway := range []*url.URL{first, &second} {
		eventually.True(t, "the gateway having a proxy", func() bool {
			return u.sendRaw(gateway, "/ready") == http.StatusOK
		})
	}

	requestsOfAllGateways(u, first, &second)
	requestsSayWhyThereWasNoExit(u, first)
	logsOfPods(u)
	followingSurvivesRestarts(u, first, &second)
	logsOfAStoppedUp(u)
}

// startSecondGateway returns its address. It runs outside the data directory, so that u.signal
// spares it.
func (u *user) startSecondGateway() string {
	var state struct{ GatewayToken string }
	data, _ := os.ReadFile(filepath.Join(u.dir, "epx.json"))
	json.Unmarshal(data, &state)
	address := ports.Address(u.t)
	cmd := exec.CommandContext(u.t.Context(), filepath.Join(binaries, "egress-gateway"),
		"--api=http://"+u.listen[3], "--listen="+address, "--allow-destinations=127.0.0.0/8")
	cmd.Env = []string{"GATEWAY_TOKEN=" + state.GatewayToken}
	if err := cmd.Start(); err != nil {
		u.t.Fatal(err)
	}
	u.t.Cleanup(func() { cmd.Wait() })
	return address
}

// sendRaw asks for a page of the demo's site without encoding the path. It returns the status, or 0
// without a response.
func (u *user) sendRaw(gateway *url.URL, path string) int {
	conn, err := net.Dial("tcp", gateway.Host)
	if err != nil {
		return 0
	}
	defer conn.Close()

	login := &http.Request{Header: http.Header{}}
	password, _ := gateway.User.Password()
	login.SetBasicAuth(gateway.User.Username(), password)
	fmt.Fprintf(conn,
		"GET %s%s HTTP/1.1\r\nHost: %s\r\nProxy-Authorization: %s\r\nCookie: id=SECRET\r\nAuthorization: Bearer SECRET\r\n\r\n",
		u.origin, path, strings.TrimPrefix(u.origin, "http://"), login.Header.Get("Authorization"))

	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return 0
	}
	return resp.StatusCode
}

// awaitOutput returns the output of a command once it has all the texts.
func (u *user) awaitOutput(args []string, texts ...string) (out string) {
	u.t.Helper()
	eventually.Succeeds(u.t, "the output being complete", func() error {
		out = u.epx(args...)
		return hasAll(out, texts)
	})
	return out
}

func hasAll(out string, texts []string) error {
	for _, text := range texts {
		if !strings.Contains(out, text) {
			return fmt.Errorf("%q is not in:\n%s", text, out)
		}
	}
	return nil
}

func requestsSayWhyThereWasNoExit(u *user, gateway *url.URL) {
	pinned := *gateway
	password, _ := gateway.User.Password()
	pinned.User = url.UserPassword(gateway.User.Username()+",pin/default/missing", password)
	u.sendRaw(&pinned, "/pinned")
	u.awaitOutput([]string{"requests", "--output=json", "--limit=1"}, "/pinned", `"exitRule": "Exit/pin-is-unknown"`)
}

func requestsOfAllGateways(u *user, first, second *url.URL) {
	team := u.in(u.t, "DISCOVERY_TOKEN="+teamToken)
	ofTeam, _ := url.Parse(team.epx("url", "--inspect", "--session", "cart"))
	u.sendRaw(first, "/private?key=SECRET")
	u.sendRaw(second, "/archive/7")
	u.sendRaw(second, "/odd\u009b2J\u202e%1b")
	u.sendRaw(second, "/odd\x1b[2J")
	u.sendRaw(ofTeam, "/basket;id=SECRET")

	for _, format := range []string{"", "json", "yaml"} {
		args := []string{"requests", "--output=" + format}
		all := u.awaitOutput(args, "/private", "/archive/7", "/odd%C2%9B2J", "/basket")
		password, _ := first.User.Password()
		if strings.Contains(all, "SECRET") || strings.Contains(all, password) ||
			strings.ContainsAny(all, "\x1b\u009b\u202e") {
			u.t.Errorf("the output has a secret or a control character: %q", all)
		}
		if own := team.awaitOutput(args, "/basket"); strings.Contains(own, "/private") ||
			strings.Contains(own, "/archive") {
			u.t.Errorf("the team sees other requests:\n%s", own)
		}
	}
	text := u.awaitOutput([]string{"requests"}, "principal team, session cart",
		"1. default/own-", ": forbidden 403, rule ", "the site forbids this URL")
	for line := range strings.SplitSeq(text, "\n") {
		if len(line) > 80 {
			u.t.Errorf("this line is too long: %s", line)
		}
	}
	for flag, want := range map[string][]string{
		"--result=banned": {"/archive/7"}, "--session=cart": {"/basket"}, "--site=shop.example": nil,
	} {
		eventually.Succeeds(u.t, flag, func() error {
			var requests []client.RecentRequest
			u.decode(&requests, "requests", flag)
			if !slices.EqualFunc(requests, want, func(r client.RecentRequest, path string) bool {
				return r.Path == path
			}) {
				return fmt.Errorf("%+v", requests)
			}
			return nil
		})
	}
}

// follower is a command that runs until it is interrupted.
type follower struct {
	t    *testing.T
	cmd  *exec.Cmd
	path string
}

func (u *user) follow(args ...string) *follower {
	f := &follower{u.t, u.command(append(args, "--follow")...), filepath.Join(u.t.TempDir(), "stdout")}
	out, err := os.Create(f.path)
	if err != nil {
		u.t.Fatal(err)
	}
	defer out.Close()

	f.cmd.Stdout = out
	if err := f.cmd.Start(); err != nil {
		u.t.Fatal(err)
	}
	return f
}

func (f *follower) output() string {
	data, _ := os.ReadFile(f.path)
	return string(data)
}

func (f *follower) await(texts ...string) {
	f.t.Helper()
	eventually.Succeeds(f.t, "the command printing more", func() error { return hasAll(f.output(), texts) })
}

// interrupt returns the whole output.
func (f *follower) interrupt() string {
	f.t.Helper()
	f.cmd.Process.Signal(os.Interrupt)
	if err := f.cmd.Wait(); err != nil {
		f.t.Error(err)
	}
	return f.output()
}

func followingSurvivesRestarts(u *user, first, second *url.URL) {
	requests := u.follow("requests", "-o", "json")
	log := u.follow("logs", "operator", "--tail=-1")
	send := func(gateway *url.URL, path string) {
		eventually.True(u.t, "the gateway serving", func() bool { return u.sendRaw(gateway, path) == http.StatusOK })
	}
	send(first, "/follow/1")
	send(second, "/follow/2")
	requests.await("/follow/1", "/follow/2")
	u.signal("operator", syscall.SIGKILL)
	send(second, "/follow/3")
	requests.await("/follow/3")
	u.signal("egress-gateway", syscall.SIGKILL)
	u.awaitOutput([]string{"logs", "epx"}, "egress-gateway stopped")
	send(first, "/follow/4")
	requests.await("/follow/4")

	var paths []string
	for line := range strings.Lines(requests.interrupt()) {
		var r client.RecentRequest
		if err := json.Unmarshal([]byte(line), &r); err != nil {
			u.t.Fatalf("%q: %v", line, err)
		}
		if r.Result == "ok" && strings.HasPrefix(r.Path, "/follow/") {
			paths = append(paths, r.Path)
		}
	}
	if slices.Sort(paths); !slices.Equal(paths, []string{"/follow/1", "/follow/2", "/follow/3", "/follow/4"}) {
		u.t.Errorf("the paths are %q", paths)
	}
	eventually.True(u.t, "the log having both starts", func() bool {
		return strings.Count(log.output(), "\tstarting\t") == 2
	})
	log.interrupt()
}
