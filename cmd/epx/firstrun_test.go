//go:build linux

package main

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	"github.com/egress-proxies/egress-proxies-operator/test/fakecloud"
)

// publicRange causes no warning. Nothing is sent to it.
const publicRange = "198.18.0.0/24"

// interruptAt runs epx until a line of its progress contains text, and then presses Ctrl-C.
func (u *user) interruptAt(text string, args ...string) result {
	u.t.Helper()
	cmd := u.command(args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // In a developer's terminal, epx would die of the signal.
	pipe, err := cmd.StderrPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		u.t.Fatal(err)
	}

	var stderr strings.Builder
	interrupted := false
	for lines := bufio.NewScanner(pipe); lines.Scan(); {
		fmt.Fprintln(&stderr, lines.Text())
		if !interrupted && strings.Contains(lines.Text(), text) {
			interrupted = cmd.Process.Signal(os.Interrupt) == nil
		}
	}

	_ = cmd.Wait() // The exit code tells.
	return result{stderr: stderr.String(), code: cmd.ProcessState.ExitCode()}
}

// reads checks the exit code, and that the texts appear on standard error in this order.
func (r result) reads(t *testing.T, code int, texts ...string) {
	t.Helper()
	t.Logf("the user reads:\n%s", r.stderr)
	if r.code != code {
		t.Errorf("the exit code is %d, want %d", r.code, code)
	}

	rest := r.stderr
	for _, text := range texts {
		_, after, found := strings.Cut(rest, text)
		if !found {
			t.Fatalf("%q is missing or out of order", text)
		}
		rest = after
	}
}

// createPool returns the arguments that create a pool with the name of its provider.
func (c *emulatedCloud) createPool(name string, flags ...string) []string {
	return slices.Concat([]string{"create", "pool", name, "--provider", name, c.place(), "--probe-interval=1s"},
		c.loopback(), flags)
}

// The subtests are the mishaps that a first pool on a real cloud is most likely to meet.
func TestCreatePool_FirstRunOnACloud(t *testing.T) {
	tier.Full(t, "it starts an epx up of its own")
	t.Parallel()
	demo := startDemo(t)
	mishap := func(name string, kind fakecloud.Kind, test func(*testing.T, *user, *emulatedCloud)) {
		c := demo.newCloud(kind, fakecloud.Options{}) // The operator calls it after the subtest too.
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c.u = demo.in(t)
			test(t, c.u, c)
		})
	}

	mishap("the default type is sold out", fakecloud.Hetzner, func(t *testing.T, u *user, c *emulatedCloud) {
		c.SetAccount(fakecloud.Account{Withdrawn: []string{"cx23", "cax11"}})
		c.addProvider("stock", 0, publicRange)
		u.run("", c.createPool("stock")...).reads(t, 1, "epx: 0 of 1 members are ready", "QuotaExceeded", "cpx12",
			"The pool stock has 0 running instances. Any that the operator still creates will be billed.",
			"epx delete pool stock\n")

		// The other subtests have failing pools too.
		eventually.Succeeds(t, "doctor naming only this pool's cause", func() error {
			r := u.run("", "doctor", "--pool=stock", u.origin)
			_, failure, _ := strings.Cut(r.stdout, "failed   ")
			named := regexp.MustCompile(` pool \S+: `).FindAllString(r.stdout, -1)
			if !strings.Contains(r.stdout, "providers  pool stock: ") ||
				len(named) != strings.Count(r.stdout, " pool stock: ") || !strings.Contains(failure, "cpx12") {
				return fmt.Errorf("%+v", r)
			}
			return nil
		})
	})

	mishap("the firewall admits nobody", fakecloud.Hetzner, func(t *testing.T, u *user, c *emulatedCloud) {
		c.dropPackets()
		c.addProvider("wall", 0, "203.0.113.7/32")
		r := u.interruptAt("likely cause", c.createPool("wall")...)
		r.reads(t, 130, "Warning: provider wall:", "reserved for documentation", "Created the pool",
			"likely cause: no packet was answered",
			"firewall.sourceRanges, or your own firewall, admits the operator's public address",
			"epx: interrupted\nThe pool wall has 1 running instance. Each is billed until it is deleted")

		// The command that it prints ends the bill, even if the user does not wait for it.
		command := strings.Fields(r.stderr[strings.LastIndex(r.stderr, "epx delete"):])
		u.epx(append(command[1:], "--no-wait")...)
		eventually.True(t, "the machines being deleted", func() bool { return len(c.Machines()) == 0 })
	})

	mishap("the pool fills maxInstances", fakecloud.DigitalOcean, func(t *testing.T, u *user, c *emulatedCloud) {
		c.serve(workingProxy(t, u.origin))
		c.addProvider("full", 3, publicRange)
		u.run("", c.createPool("full", "--replicas=3", "--rotate-after-bans=1", "--tls=false")...).reads(t, 0,
			"Warning: the provider full has maxInstances 3, so the pool full cannot rotate",
			"Raise maxInstances to 4", "Created the pool")
		again := u.run("", c.createPool("full", "--replicas=3", "--dry-run")...)
		again.reads(t, 0, "Leaving out the Secret full-auth")
		if r := u.run(again.stdout, "apply", "--dry-run", "-f", "-"); r.code != 0 ||
			strings.Contains(again.stdout, "kind: Secret") || strings.Contains(r.stderr, "replaces") {
			t.Errorf("%+v after\n%s", r, again.stdout)
		}

		const password = "{apiVersion: v1, kind: Secret, metadata: {name: full-auth}, type: kubernetes.io/basic-auth, stringData: {password: other}}"
		u.run(password, "apply", "--dry-run", "-f", "-").reads(t, 0,
			"Warning: applying the Secret full-auth replaces 3 running proxies.")
		u.run("", "rotate", "pool", "full").reads(t, 1, "cannot rotate", "epx: 3 of 3 members are ready",
			"raise the provider's maxInstances", "its limit of 3 instances",
			"The pool full has 3 running instances. Each is billed")
		u.run("", c.createPool("more", "--provider=full", "--no-wait")...).reads(t, 0,
			"other pools take 3, so the pool more can have no proxy")
	})

	mishap("a new AWS account fits two exits", fakecloud.AWS, func(t *testing.T, u *user, c *emulatedCloud) {
		c.SetAccount(fakecloud.AWS.NewAccount())
		c.serve(workingProxy(t, u.origin))
		c.addProvider("young", 0, publicRange)
		u.run("", c.createPool("young", "--replicas=3", "--tls=false")...).reads(t, 1, "epx: ", "QuotaExceeded",
			"vCPU", "Each is billed", "epx delete pool young\n")
		eventually.True(t, "the refused member being left out of the count", func() bool {
			return strings.Contains(u.run("", "scale", "pool", "young", "--replicas=3", "--timeout=1ms").stderr,
				"has 2 running instances. Each is billed")
		})

		if n := len(c.Machines()); n != 2 {
			t.Errorf("the cloud bills %d machines", n)
		}
	})

	mishap("AWS is still verifying the account", fakecloud.AWS, func(t *testing.T, u *user, c *emulatedCloud) {
		c.SetAccount(fakecloud.Account{PendingVerification: true})
		c.addProvider("pending", 0, publicRange)
		u.interruptAt("PendingVerification", c.createPool("pending")...).reads(t,
			130, "QuotaExceeded", "The pool pending has 0 running instances.")
	})

	mishap("the installation fails", fakecloud.Hetzner, func(t *testing.T, u *user, c *emulatedCloud) {
		c.addProvider("bare", 0, publicRange)
		u.interruptAt("likely cause", c.createPool("bare")...).reads(t, 130,
			"connection refused; likely cause: the proxy is still being installed", "/var/log/cloud-init-output.log")
		u.run("", "scale", "pool", "bare", "--replicas=1", "--timeout=1ms", "-n", "default").reads(t, 1,
			"not finished after 1ms", "likely cause", "The pool bare has 1 running instance. Each is billed",
			"epx delete pool bare --namespace default\n")

		c.OnRequest(func(op fakecloud.Op) (f fakecloud.Fault) {
			if op == fakecloud.OpDelete {
				f.Refuse = fakecloud.Broken
			}
			return f
		})
		u.run("", "delete", "pool", "bare", "--timeout=1ms").reads(t, 1,
			"The pool bare has 1 running instance. Each is billed")
	})

	mishap("the image has its own password", fakecloud.Hetzner, func(t *testing.T, u *user, c *emulatedCloud) {
		c.serve(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusProxyAuthRequired)
		}))
		c.addProvider("login", 0, publicRange)
		u.interruptAt("likely cause", c.createPool("login", "--tls=false")...).reads(t, 130,
			"ProxyAuthFailed", "likely cause: the VM has other credentials")

		var members []proxy
		u.decode(&members, "get", "proxies", "--pool=login")
		u.run("", "rotate", "proxy", members[0].Name, "--timeout=1ms").reads(t, 1,
			"not finished", "The pool login has ", "epx delete pool login\n")
	})

	template := filepath.Join(t.TempDir(), "user-data.yaml")
	if err := os.WriteFile(template,
		[]byte("#cloud-config\n# ${PROXY_USERNAME} ${PROXY_PASSWORD} ${PROXY_TLS_CERT} ${PROXY_TLS_KEY}\n"),
		0o600); err != nil {
		t.Fatal(err)
	}

	mishap("the proxy has another certificate", fakecloud.Hetzner, func(t *testing.T, u *user, c *emulatedCloud) {
		other := httptest.NewTLSServer(nil)
		other.Close() // Only its certificate is needed.
		proxy := workingProxy(t, u.origin)
		for _, l := range c.listen(net.ListenConfig{}) {
			go func() { _ = http.Serve(tls.NewListener(l, other.TLS), proxy) }()
		}
		c.addProvider("cert", 0, publicRange)
		u.interruptAt("likely cause", c.createPool("cert", "--tls", "--cloud-init", template)...).reads(t, 130,
			"TLSFailed", "likely cause: the cloud-init template does not install ${PROXY_TLS_CERT}")
	})

	mishap("the proxy speaks plain HTTP", fakecloud.Hetzner, func(t *testing.T, u *user, c *emulatedCloud) {
		c.serve(workingProxy(t, u.origin))
		c.addProvider("plain", 0, publicRange)
		u.interruptAt("likely cause", c.createPool("plain", "--tls", "--cloud-init", template)...).reads(t, 130,
			"TLSFailed: the proxy did not complete the TLS handshake; likely cause: the proxy speaks plain HTTP")
	})
}
