//go:build linux

package main

import (
	"bytes"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	"github.com/egress-proxies/egress-proxies-operator/test/fakecloud"
)

var (
	userDataKeyPair = regexp.MustCompile(`cert="([^"]+)"\s+key="([^"]+)"`)
	trialName       = regexp.MustCompile(`delete proxy (epx-doctor-\w+)`)
)

// boot makes each machine serve with the certificate and the password in its user data.
func (c *emulatedCloud) boot() {
	userData := func(local net.Addr) string {
		for _, m := range c.Machines() {
			if strings.HasPrefix(local.String(), m.IP+":") {
				return m.UserData
			}
		}
		return ""
	}
	config := &tls.Config{GetCertificate: func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		found := userDataKeyPair.FindStringSubmatch(userData(hello.Conn.LocalAddr()))
		if found == nil {
			return nil, errors.New("the user data has no certificate")
		}
		cert, _ := base64.StdEncoding.DecodeString(found[1])
		key, _ := base64.StdEncoding.DecodeString(found[2])
		pair, err := tls.X509KeyPair(cert, key)
		return &pair, err
	}}

	proxy := workingProxy(c.u.t, c.u.origin)
	guarded := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		login := http.Request{Header: http.Header{"Authorization": r.Header["Proxy-Authorization"]}}
		if _, password, _ := login.BasicAuth(); password == "" ||
			!strings.Contains(userData(r.Context().Value(http.LocalAddrContextKey).(net.Addr)), password) {
			w.WriteHeader(http.StatusProxyAuthRequired)
			return
		}
		proxy.ServeHTTP(w, r)
	})
	for _, l := range c.listen(net.ListenConfig{}) {
		go func() { _ = http.Serve(tls.NewListener(l, config), guarded) }()
	}
}

type providerReport struct {
	Passed     bool
	Placements []struct{ Region, MachineType string }
	Steps      []struct{ Check, Result, Message string }
}

func readReport(t *testing.T, r result) (report providerReport, steps string) {
	t.Helper()
	if err := json.Unmarshal([]byte(r.stdout), &report); err != nil {
		t.Fatalf("%v: %+v", err, r)
	}
	for _, s := range report.Steps {
		steps += s.Check + "=" + s.Result + " "
	}
	return report, strings.TrimSpace(steps)
}

// trial returns the arguments that rent a VM.
func (c *emulatedCloud) trial(provider string, flags ...string) []string {
	return slices.Concat([]string{"doctor", "--provider", provider, c.place(), "--create"}, c.loopback(), flags)
}

// startTrial returns once the VM is running, which never serves.
func (c *emulatedCloud) startTrial(name string) (cmd *exec.Cmd, stdout, stderr *bytes.Buffer) {
	cmd = c.u.command(c.trial(name, "--yes", "-o", "json", "-n", "default")...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // In a developer's terminal, epx would die of an interrupt.
	stdout, stderr = new(bytes.Buffer), new(bytes.Buffer)
	cmd.Stdout, cmd.Stderr = stdout, stderr
	c.check(cmd.Start())
	eventually.Within(2*time.Minute).True(c.u.t, "the VM getting an address", func() bool {
		return strings.Contains(c.u.kubeGet(trialsPath), `"ip":"`+c.addresses[0]+`"`)
	})
	return cmd, stdout, stderr
}

const (
	withLifetime = "?labelSelector=" + v1alpha1.LabelLifetime
	trialsPath   = "/apis/crawl.example.com/v1alpha1/proxies" + withLifetime
)

func TestDoctorProvider(t *testing.T) {
	tier.Full(t, "it runs an epx up, and waits for clouds to confirm deletions")
	t.Parallel()
	demo := startDemo(t)
	newCloud := func(t *testing.T, name string) (*user, *emulatedCloud) {
		u := demo.in(t)
		c := u.newCloud(fakecloud.Hetzner, fakecloud.Options{})
		c.addProvider(name, 0, "198.18.0.0/24")
		return u, c
	}
	nothingLeft := func(t *testing.T, c *emulatedCloud, r result) {
		t.Helper()
		name := trialName.FindStringSubmatch(r.stderr)
		if objects := demo.kubeGet(trialsPath) + demo.kubeGet("/api/v1/secrets"+withLifetime); name == nil ||
			len(c.Machines()) > 0 || strings.Contains(objects, name[1]) {
			t.Errorf("left: %d machines, and %.2000s", len(c.Machines()), objects)
		}
	}

	// The cases mostly wait, so they all run at once, whatever -parallel says.
	var cases sync.WaitGroup
	defer cases.Wait()
	run := func(name string, test func(*testing.T)) { cases.Go(func() { t.Run(name, test) }) }

	run("checks", func(t *testing.T) {
		u, c := newCloud(t, "checked")
		check := func(flags ...string) []string {
			return append([]string{"doctor", "--provider=checked", "--port=" + c.port}, flags...)
		}
		u.expect(0, "not checked  stock         this needs a placement", check()...)
		u.expect(0, "ok           stock         cx23 is listed as available in fsn1", check(c.place())...)
		u.expect(0, "is reachable", "doctor", "--provider=local")
		u.expect(2, "only a health check", "doctor", "--provider=local", "--create")
		u.expect(2, "--provider must be", "doctor", "--provider=other")
		u.expect(2, "--region needs --provider", "doctor", c.place())
		u.expect(2, "needs --region", check("--create")...)
		u.expect(2, "--yes needs", check("--yes")...)
		u.expect(2, "cannot be combined", check("--pool=a")...)
		if r := u.run("no\n", c.trial("checked")...); r.code != 1 ||
			!strings.Contains(r.stderr, "0.0088 EUR an hour") ||
			!strings.Contains(r.stderr, "nothing was rented") {
			t.Errorf("declined: %+v", r)
		}
		u.expect(1, "pass --yes", c.trial("checked")...)

		u.epx(append([]string{
			"create", "pool", "idle", "--provider=checked", "--region=nbg1",
			"--machine-type=cax11", "--replicas=0",
		}, c.loopback()...)...)
		u.expect(1, "the pool idle has no ready member: it is scaled to zero", "doctor", "--pool=idle", u.origin)
		var report providerReport
		if u.decode(&report, check()...); !report.Passed || len(report.Placements) != 1 ||
			report.Placements[0].MachineType != "cax11" {
			t.Errorf("with a pool: %+v", report)
		}
		c.SetAccount(fakecloud.Account{SoldOut: []string{"cx23 fsn1"}})
		u.expect(0, "warning      stock         cx23 is not listed as available in fsn1, but in nbg1",
			check(c.place())...)
		u.expect(1, "pass --yes", c.trial("checked")...)
		u.expect(1, "Nothing was rented, because a check failed",
			c.trial("checked", "--yes", "--image="+fakecloud.MissingImage)...)
		for _, r := range c.Requests() {
			if r.Op == fakecloud.OpCreate {
				t.Error("a VM was requested")
			}
		}
	})

	run("a VM that works", func(t *testing.T) {
		u, c := newCloud(t, "working")
		c.boot()
		r := u.run("y\n", c.trial("working", "-o", "json")...)
		if report, steps := readReport(t, r); r.code != 0 || !report.Passed ||
			steps != "create=ok probe=ok fetch=ok password=ok delete=ok leftovers=ok" {
			t.Errorf("%+v", r)
		}

		for _, private := range []string{"198.18.", "127.", fakecloud.Secret, c.Kind.Target()} {
			if strings.Contains(r.stdout, private) {
				t.Errorf("the report contains %s:\n%s", private, r.stdout)
			}
		}
		nothingLeft(t, c, r)
	})

	run("a VM that never serves", func(t *testing.T) {
		u, c := newCloud(t, "silent")
		r := u.run("", c.trial("silent", "--yes", "--timeout=1m")...)
		if r.code != 1 ||
			!regexp.MustCompile(`failed +probe .*DialFailed.*likely cause: .*cloud-init-output.log.*\nok +delete .*\nok +leftovers `).MatchString(r.stdout) ||
			strings.Contains(r.stdout, "127.") {
			t.Errorf("%+v", r)
		}
		nothingLeft(t, c, r)
	})

	run("an interrupt", func(t *testing.T) {
		_, c := newCloud(t, "interrupted")
		cmd, stdout, stderr := c.startTrial("interrupted")
		c.check(cmd.Process.Signal(os.Interrupt))
		_ = cmd.Wait()
		r := result{stdout.String(), stderr.String(), cmd.ProcessState.ExitCode()}
		if report, steps := readReport(t, r); r.code != 130 || report.Passed ||
			!strings.HasSuffix(steps, "=unchecked delete=ok leftovers=ok") {
			t.Errorf("%+v", r)
		}
		nothingLeft(t, c, r)
	})

	run("a killed epx", func(t *testing.T) {
		u, c := newCloud(t, "killed")
		cmd, _, stderr := c.startTrial("killed")
		c.check(cmd.Process.Kill())
		_ = cmd.Wait()
		name := trialName.FindStringSubmatch(stderr.String())
		if trials := u.kubeGet(trialsPath); name == nil || !strings.Contains(trials, `lifetime":"15m0s"`) ||
			!strings.Contains(trials, `"cordoned":true`) {
			t.Fatalf("%s\n%.2000s", stderr, trials)
		}

		u.expect(0, "the Proxy "+name[1]+" of another run still exists", "doctor",
			"--provider=killed", "--port="+c.port)
		proxies := dynamic.NewForConfigOrDie(u.kubeConfig()).Resource(v1alpha1.GroupVersion().WithResource("proxies")).Namespace("default")
		shorten := []byte(`{"metadata":{"labels":{"` + v1alpha1.LabelLifetime + `":"1s"}}}`)
		_, err := proxies.Patch(t.Context(), name[1], types.MergePatchType, shorten, metav1.PatchOptions{})
		c.check(err)
		eventually.Within(2*time.Minute).True(t, "the operator deleting the VM", func() bool {
			return len(c.Machines()) == 0
		})
		eventually.Within(3*time.Minute).True(t, "the Proxy being gone", func() bool {
			return !strings.Contains(u.kubeGet(trialsPath), name[1])
		})
		u.epx("doctor", "--provider=killed", "--port="+c.port)
		nothingLeft(t, c, result{stderr: stderr.String()})
	})
}
