//go:build linux

package main

import (
	"bufio"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/timing"
)

const startsItsOwn = "starts an API server of its own"

func (u *user) nothingIsLeft() {
	u.t.Helper()
	if left := u.processes(); len(left) > 0 {
		u.t.Errorf("processes are left: %v", left)
	}
	if entries, err := os.ReadDir(u.dir); !os.IsNotExist(err) {
		u.t.Errorf("the data directory is left with %v", entries)
	}
}

// residentAtMost prints the sum of VmRSS over the user's processes in MiB, and fails the test if it
// exceeds bound. It does nothing outside make bench, because the sum depends on the machine.
func (u *user) residentAtMost(name string, bound int) {
	u.t.Helper()
	if !timing.Benchmarking() {
		return
	}

	total, byProgram := 0, map[string]int{}
	for program, pids := range u.processes() {
		for _, pid := range pids {
			status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
			if err != nil {
				u.t.Fatal(err)
			}

			_, line, _ := strings.Cut(string(status), "VmRSS:")
			var kib int
			if _, err := fmt.Sscan(line, &kib); err != nil {
				u.t.Fatalf("reading the VmRSS of %s: %v", program, err)
			}
			total += kib
			byProgram[program] += kib
		}
	}

	if len(byProgram) != 6 {
		u.t.Fatalf("found %v, want epx, etcd, kube-apiserver, the operator, the gateway and the proxies", byProgram)
	}

	fmt.Printf("bench %s %d\n", name, total>>10)
	if total > bound<<10 {
		u.t.Errorf("%d MiB are resident, and the bound is %d MiB; in KiB by program: %v", total>>10, bound, byProgram)
	}
}

func TestUp_KeepsItsStateThroughSIGKILL(t *testing.T) {
	tier.Full(t, startsItsOwn)
	t.Parallel()
	u := newUser(t)
	// Memory and the start are measured with the settings that users get.
	u.env = slices.DeleteFunc(u.env, func(v string) bool { return strings.HasPrefix(v, "GOGC=") })
	u.up("--demo")
	u.epx("create", "pool", "de", "--replicas", "3")
	proxies := u.ready(3)
	u.seesExits(proxies)
	u.residentAtMost("epx_up_resident_mib", 380)
	session := u.epx("url", "--session", "cart")
	exit := u.mustExit(session)
	u.epx("ban", proxies[0].Name, "--target", "shop.example")
	type cooldown struct {
		Proxy, Target string
		Until         time.Time
	}
	var before, after []cooldown
	u.decode(&before, "get", "cooldowns")
	instances, ca := u.processes()["egress-proxy"], u.epx("ca")

	supervised := u.processes()
	delete(supervised, "egress-proxy")
	u.signal("epx", syscall.SIGKILL)
	eventually.True(t, "the children dying with the supervisor", func() bool { return len(u.processes()) == 1 })
	u.awaitExit(supervised)
	u.expect(3, "start it with epx up", "get", "pools")
	start := time.Now()
	u.up()
	timing.AtMost(t, "epx_up_warm", time.Since(start), 10*time.Second)
	if u.epx("ca") != ca {
		t.Error("the CA was replaced")
	}
	if got := u.mustExit(session); got != exit {
		t.Errorf("the session moved from %s to %s", exit, got)
	}
	if got := u.ready(3); !slices.Equal(u.processes()["egress-proxy"], instances) || got[0].Cooldowns != 1 {
		t.Errorf("the proxies are %v in the processes %v, want the processes %v and a cooldown",
			got, u.processes(), instances)
	}
	// The store rounds times up to a millisecond.
	u.decode(&after, "get", "cooldowns")
	if len(after) != 1 || after[0].Proxy != before[0].Proxy || after[0].Target != "shop.example" ||
		after[0].Until.Sub(before[0].Until).Abs() > time.Millisecond {
		t.Errorf("the cooldowns are %v, want %v", after, before)
	}

	// As after a reboot, the instances are gone too. They are replaced. The drain timeout must not
	// delay the final deletion.
	u.killAll()
	u.up("--operator-arg=--drain-timeout=1h")
	eventually.True(t, "three new instances running", func() bool { return len(u.processes()["egress-proxy"]) == 3 })
	u.ready(3)
	// The pool's status and the gateway follow the proxies.
	eventually.True(t, "the pool being Ready", func() bool {
		return strings.Contains(u.epx("get", "pools", "de"), "3/3")
	})
	eventually.Succeeds(t, "the session working", func() error { _, err := u.exit(session); return err })
	u.expect(0, "cart", "get", "leases")
	if records, _ := filepath.Glob(u.dir + "/proxies/*.json"); len(records) != 3 {
		t.Errorf("the instances are %v, want three", records)
	}
	u.holdLease()
	u.epx("down", "--destroy", "--timeout", "2m")
	u.nothingIsLeft()
}

func TestUp_RecreatesEightKilledProxiesWithinTenSeconds(t *testing.T) {
	tier.Full(t, startsItsOwn)
	t.Parallel()
	u := startDemo(t)
	u.epx("create", "pool", "de", "--replicas", "8")
	killed := u.processes()["egress-proxy"]
	start := time.Now()
	u.signal("egress-proxy", syscall.SIGKILL)
	eventually.True(t, "eight new instances running", func() bool {
		return len(slices.DeleteFunc(u.processes()["egress-proxy"], func(pid int) bool {
			return slices.Contains(killed, pid)
		})) == 8
	})

	u.ready(8)
	timing.AtMost(t, "epx_recover_8", time.Since(start), 10*time.Second)
}

// holdLease takes a lease that nothing releases. A gateway gives up those of its sessions when
// their proxy drains.
func (u *user) holdLease() {
	u.t.Helper()
	var env map[string]string
	u.decode(&env, "env")
	req, err := http.NewRequestWithContext(u.t.Context(), http.MethodPost,
		env["EGRESS_API"]+"/v1/leases", strings.NewReader(`{"ttlSeconds": 3600}`))
	if err != nil {
		u.t.Fatal(err)
	}

	req.Header.Set("Authorization", "Bearer "+env["DISCOVERY_TOKEN"])
	req.Header.Set("Content-Type", "application/json")
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		u.t.Fatal(err)
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusCreated {
		u.t.Fatalf("the request for a lease got %s", res.Status)
	}
}

func TestUp_RestartsEachChild(t *testing.T) {
	tier.Full(t, startsItsOwn)
	t.Parallel()
	u := startDemo(t)
	// The demo's site stops with the supervisor, so the probes get another.
	site := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer site.Close()
	u.epx("create", "pool", "de", "--probe-url", site.URL)
	u.ready(1)

	// While the supervisor is paused, the gateway stays down.
	u.signal("epx", syscall.SIGSTOP)
	u.signal("egress-gateway", syscall.SIGKILL)
	eventually.True(t, "the gateway ending", func() bool { return u.processes()["egress-gateway"] == nil })
	r := u.run("", "doctor")
	u.signal("epx", syscall.SIGCONT)
	if r.code != 1 ||
		!strings.Contains(r.stdout, "failed   gateway    the gateway at http://"+u.listen[1]+" is not reachable") {
		t.Errorf("epx doctor: %+v", r)
	}

	for i, program := range []string{"etcd", "kube-apiserver", "operator"} {
		u.signal(program, syscall.SIGKILL)
		eventually.Succeeds(t, "the system working after "+program+" was killed", func() error {
			if r := u.run("", "scale", "pool", "de", "--replicas", fmt.Sprint(i+2)); r.code != 0 {
				return fmt.Errorf("%+v", r)
			}
			return nil
		})
	}
	eventually.Succeeds(t, "the gateway serving", func() error { _, err := u.exit(u.epx("url")); return err })
}

func TestUp_InTheForegroundStopsAtCtrlCAndDestroyStartsItAgain(t *testing.T) {
	tier.Full(t, startsItsOwn)
	t.Parallel()
	u := newUser(t)
	cmd := u.command(append([]string{"up", "--demo", "--data-dir", u.dir}, u.listen...)...)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	stdout, err := cmd.StdoutPipe()
	if err != nil || cmd.Start() != nil {
		t.Fatal("epx up did not start", err)
	}
	// The two commands that it suggests work as printed.
	var suggested []string
	for lines := bufio.NewScanner(stdout); len(suggested) < 2 && lines.Scan(); {
		if line := lines.Text(); strings.Contains(line, " create pool ") || strings.HasPrefix(line, "  curl ") {
			suggested = append(suggested, line)
		}
	}
	if got := u.epx("run", "sh", "-ec", strings.Join(suggested, "\n")); !strings.Contains(got, "127.0.81.") {
		t.Errorf("%q printed %q", suggested, got)
	}
	_ = cmd.Process.Signal(os.Interrupt)
	if err := cmd.Wait(); err != nil ||
		!strings.Contains(stderr.String(), "Not deleted: 3 instances of the provider local.\n") {
		t.Errorf("after Ctrl-C: %v\n%s", err, &stderr)
	}
	if left := u.processes(); len(left) != 1 || len(left["egress-proxy"]) != 3 {
		t.Errorf("the processes are %v, want only three proxies", left)
	}

	edited, err := os.OpenFile(u.dir+"/providers.yaml", os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	fmt.Fprintln(edited, "# mine")
	edited.Close()
	u.expect(0, ": providers.yaml.", "down", "--destroy")
	if left, _ := filepath.Glob(u.dir + "/*"); len(u.processes()) > 0 ||
		!reflect.DeepEqual(left, []string{u.dir + "/epx.lock", u.dir + "/providers.yaml"}) {
		t.Errorf("left are %v and %v", u.processes(), left)
	}
}

func TestUp_FirstStartWritesAProvidersFileThatLoadsAndABadOneIsExplained(t *testing.T) {
	tier.Full(t, startsItsOwn)
	t.Parallel()
	u := newUser(t)
	u.expect(0, "This host", append([]string{"up", "--detach"}, u.listen...)...)
	eventually.True(t, "the provider being checked", func() bool {
		return strings.Contains(u.kubeGet("/apis/crawl.example.com/v1alpha1/providerhealths/local"), `"Accepted"`)
	})
	u.expect(0, "Stopped.", "down")
	u.expect(1, "is not a demo", "up", "--demo")
	if err := os.WriteFile(u.dir+"/providers.yaml", []byte("providers: [{name: a, typ: local}]"), 0o600); err != nil {
		t.Fatal(err)
	}

	u.expect(1, "typ", append([]string{"up", "--detach"}, u.listen...)...)
	if left := u.processes(); len(left) > 0 {
		t.Errorf("a failed start left %v", left)
	}
}

func TestUp_RefusesWhatItCannotUse(t *testing.T) {
	t.Parallel()
	u := newUser(t)
	write := func(name, text string) string {
		path := filepath.Join(u.home, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700),
			os.WriteFile(path, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
		return filepath.Dir(path)
	}
	documents := write("documents/logs", "mine")
	u.expect(1, "is not a data directory", "up", "--data-dir", documents)
	u.expect(0, "nothing to destroy", "down", "--destroy", "--data-dir", documents)
	if text, err := os.ReadFile(documents + "/logs"); string(text) != "mine" {
		t.Errorf("the user's file is %q, %v", text, err)
	}
	u.expect(1, "format version 3", "up", "--detach", "--data-dir", write("newer/epx.json", `{"version":3}`))
	u.expect(1, "belongs to epx serve", "up", "--data-dir", write("served/epx.json", `{"version":2}`))
	u.expect(1, "is damaged", "up", "--data-dir", write("damaged/epx.json", `{"version":1,"discoveryTok`))
	if os.Geteuid() == 0 {
		// Outside a container, root may open another user's directory, so it gets as far as reading
		// the version.
		foreign := write("foreign/epx.json", `{"version":3}`)
		if err := os.Chown(filepath.Join(foreign, "epx.json"), 65532, 65532); err != nil {
			t.Fatal(err)
		}
		u.expect(1, "format version 3", "up", "--detach", "--data-dir", foreign)
	}
	u.expect(3, "found neither a running epx up nor a kubeconfig", "status")
	u.expect(3, "this command needs the Kubernetes API", "get", "pools", "--api", "http://"+ports.Address(t))

	taken := servers.Listen(t, servers.AnyPort)
	u.expect(1, "choose another with --listen", "up", "--detach", "--listen", taken.Addr().String())
}
