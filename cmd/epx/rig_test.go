//go:build linux

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane/assets"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/programs"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// binaries holds the built programs, and controlPlane etcd and kube-apiserver.
var binaries, controlPlane string

func TestMain(m *testing.M) {
	if tier.Quick() {
		return // Every test here runs the built programs.
	}

	code, err := withBinaries(m)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

func withBinaries(m *testing.M) (code int, err error) {
	if binaries, err = os.MkdirTemp("", "epx-test-"); err != nil {
		return 1, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(binaries)) }()

	if err := programs.Install(context.Background(), binaries, "epx", "operator",
		"egress-proxy", "egress-gateway"); err != nil {
		return 1, err
	}
	if controlPlane, err = assets.Ensure(context.Background(), os.Stderr); err != nil {
		return 1, err
	}
	return m.Run(), nil
}

// user runs epx with a home directory of its own, and so with its own default data directory and no
// kubeconfig.
type user struct {
	t         *testing.T
	home, dir string
	env       []string
	// listen are the flags that give epx up this user's ports.
	listen []string
	// origin is the demo's site.
	origin string
}

func newUser(t *testing.T) *user {
	// The blank and the length must not trouble the paths of sockets and the generated files.
	home := filepath.Join(t.TempDir(), "a home", strings.Repeat("long", 30))
	if err := os.MkdirAll(home, 0o700); err != nil {
		t.Fatal(err)
	}

	u := &user{
		t: t, home: home, dir: filepath.Join(home, ".local/share/epx"),
		env:    []string{"HOME=" + home, "PATH=" + os.Getenv("PATH"), "KUBEBUILDER_ASSETS=" + controlPlane, "GOGC=300"},
		listen: []string{"--listen", ports.Address(t), "--api-listen", ports.Address(t)},
	}
	t.Cleanup(func() {
		if t.Failed() {
			logs, _ := filepath.Glob(filepath.Join(u.dir, "logs/*.log"))
			for _, file := range logs {
				log, _ := os.ReadFile(file)
				t.Logf("the end of %s:\n%s", filepath.Base(file), log[max(0, len(log)-4000):])
			}
		}
		u.killAll()
	})
	return u
}

// startDemo runs epx up --demo --detach.
func startDemo(t *testing.T, flags ...string) *user {
	u := newUser(t)
	u.up(append(flags, "--demo")...)
	return u
}

func (u *user) up(flags ...string) {
	u.t.Helper()
	var up struct{ Site string }
	u.decode(&up, append(append([]string{"up", "--detach"}, u.listen...), flags...)...)
	u.origin = up.Site
}

// in returns the user for a subtest, with more environment variables.
func (u *user) in(t *testing.T, env ...string) *user {
	c := *u
	c.t, c.env = t, append(env, u.env...)
	return &c
}

type result struct {
	stdout, stderr string
	code           int
}

func (u *user) command(args ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(u.t.Context(), 3*time.Minute)
	u.t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, filepath.Join(binaries, "epx"), args...)
	cmd.Env, cmd.Dir = u.env, u.home
	return cmd
}

func (u *user) run(stdin string, args ...string) result {
	u.t.Helper()
	var stdout, stderr strings.Builder
	cmd := u.command(args...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(stdin), &stdout, &stderr
	if err := cmd.Run(); cmd.ProcessState == nil {
		u.t.Fatal(err)
	}
	return result{stdout.String(), stderr.String(), cmd.ProcessState.ExitCode()}
}

// epx returns the output of a command that must succeed.
func (u *user) epx(args ...string) string {
	u.t.Helper()
	r := u.run("", args...)
	if r.code != 0 {
		u.t.Fatalf("epx %q: %+v", args, r)
	}
	return strings.TrimSpace(r.stdout)
}

func (u *user) decode(into any, args ...string) {
	u.t.Helper()
	if err := json.Unmarshal([]byte(u.epx(append(args, "-o", "json")...)), into); err != nil {
		u.t.Fatalf("epx %q: %v", args, err)
	}
}

// expect checks a command's exit code and a part of its output.
func (u *user) expect(code int, text string, args ...string) {
	u.t.Helper()
	if r := u.run("", args...); r.code != code || !strings.Contains(r.stdout+r.stderr, text) {
		u.t.Errorf("epx %q: %+v, want the exit code %d and %q", args, r, code, text)
	}
}

type proxy struct {
	Name, Phase, ExitAddress string
	Healthy                  bool
	Cooldowns                int
}

// ready waits until exactly n proxies match the flags, and all are Ready.
func (u *user) ready(n int, flags ...string) (proxies []proxy) {
	u.t.Helper()
	eventually.Succeeds(u.t, "the proxies being Ready", func() error {
		proxies = nil
		r := u.run("", append([]string{"get", "proxies", "-o", "json"}, flags...)...)
		if json.Unmarshal([]byte(r.stdout), &proxies) != nil || len(proxies) != n ||
			strings.Count(r.stdout, `"healthy": true`) != n || strings.Count(r.stdout, `"Ready"`) != n {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
	return proxies
}

// exit returns the address that the demo's site sees through a proxy URL.
func (u *user) exit(proxyURL string) (string, error) {
	via, err := url.Parse(proxyURL)
	if err != nil {
		return "", err
	}

	c := http.Client{
		Transport: &http.Transport{Proxy: http.ProxyURL(via), DisableKeepAlives: true}, Timeout: time.Minute,
	}
	res, err := c.Get(u.origin)
	if err != nil {
		return "", err
	}
	defer res.Body.Close()

	body, err := io.ReadAll(res.Body)
	if res.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s: %s", res.Status, body)
	}
	return string(body), err
}

func (u *user) mustExit(proxyURL string) string {
	u.t.Helper()
	exit, err := u.exit(proxyURL)
	if err != nil {
		u.t.Fatal(err)
	}
	return exit
}

// processes returns the IDs of this user's processes by program. Each names the data directory or
// runs in it.
func (u *user) processes() map[string][]int {
	found := map[string][]int{}
	all, _ := filepath.Glob("/proc/[0-9]*")
	for _, p := range all {
		cmdline, _ := os.ReadFile(p + "/cmdline")
		cwd, _ := os.Readlink(p + "/cwd")
		if program, _, ok := bytes.Cut(cmdline, []byte{0}); ok &&
			(bytes.Contains(cmdline, []byte(u.dir)) || strings.HasPrefix(cwd, u.dir)) {
			pid, _ := strconv.Atoi(filepath.Base(p))
			name := filepath.Base(string(program))
			found[name] = append(found[name], pid)
		}
	}
	return found
}

func (u *user) signal(program string, sig syscall.Signal) {
	for _, pid := range u.processes()[program] {
		_ = syscall.Kill(pid, sig)
	}
}

// awaitExit waits until processes have released their locks and ports. They lose their command
// lines before that.
func (u *user) awaitExit(processes map[string][]int) {
	u.t.Helper()
	for program, pids := range processes {
		for _, pid := range pids {
			eventually.True(u.t, program+" exiting", func() bool { return hasExited(pid) })
		}
	}
}

// hasExited does not count a zombie that still has other threads, because those keep its files open.
func hasExited(pid int) bool {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return true
	}
	return bytes.Contains(status, []byte("State:\tZ")) && bytes.Contains(status, []byte("Threads:\t1\n"))
}

func (u *user) killAll() {
	running := u.processes()
	eventually.True(u.t, "all processes ending", func() bool {
		u.signal("epx", syscall.SIGKILL)
		left := u.processes()
		for program := range left {
			u.signal(program, syscall.SIGKILL)
		}
		return len(left) == 0
	})
	u.awaitExit(running)
}

func (u *user) kubeConfig() *rest.Config {
	config, err := clientcmd.BuildConfigFromFlags("", filepath.Join(u.dir, "kubeconfig"))
	if err != nil {
		u.t.Fatal(err)
	}
	return config
}

// kubeGet returns the body of a response of the Kubernetes API.
func (u *user) kubeGet(path string) string { return get(u.t, u.kubeConfig(), path) }

func get(t *testing.T, config *rest.Config, path string) string {
	t.Helper()
	c, err := rest.HTTPClientFor(config)
	if err != nil {
		t.Fatal(err)
	}

	res, err := c.Get(config.Host + path)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	body, _ := io.ReadAll(res.Body)
	return string(body)
}
