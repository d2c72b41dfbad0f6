//go:build unix

package cli

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/run/summary"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/supervisor"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/selfsigned"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

// Under the name epx, the test binary is that program. epx run changes the environment of its
// process, so runs at the same time need their own.
func TestMain(m *testing.M) {
	// With --detach, epx starts itself again under the test binary's own name. That must not run the
	// tests once more.
	hasCommand := len(os.Args) > 1 && !strings.HasPrefix(os.Args[1], "-")
	if filepath.Base(os.Args[0]) == "epx" || os.Args[0] == supervisor.Name || hasCommand {
		os.Exit(Run(os.Args, os.Stdin, os.Stdout, os.Stderr))
	}
	os.Exit(runWithOwnRecords(m))
}

// runWithOwnRecords keeps the runs in this process and those of the developer apart.
func runWithOwnRecords(m *testing.M) int {
	state, err := os.MkdirTemp("", "epx-state-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(state)

	os.Setenv("XDG_STATE_HOME", state)
	return m.Run()
}

// epxPID expands to the process ID of epx in a command of epx run, whose parent is the supervisor.
const epxPID = `$(cut -d " " -f 4 /proc/$PPID/stat)`

// rigObjects has three plans of one proxy each. Sites are refused unless they end in .test, so that
// a browser's own requests go nowhere.
const rigObjects = `
{apiVersion: crawl.example.com/v1alpha1, kind: Proxy, metadata: {name: free}, spec: {%[1]s, attributes: {plan: free}}}
---
{apiVersion: crawl.example.com/v1alpha1, kind: Proxy, metadata: {name: paid}, spec: {%[1]s, attributes: {plan: paid}, price: {perRequest: "0.01"}}}
---
{apiVersion: crawl.example.com/v1alpha1, kind: Proxy, metadata: {name: capped}, spec: {%[1]s, attributes: {plan: capped}, price: {perRequest: "1"}}}
---
{apiVersion: crawl.example.com/v1alpha1, kind: Budget, metadata: {name: capped}, spec: {period: Month, maxCost: "10", principals: [default], selector: {plan: capped}}}
---
{apiVersion: crawl.example.com/v1alpha1, kind: Site, metadata: {name: others}, spec: {hosts: ["*"], refuse: [all]}}
---
{apiVersion: crawl.example.com/v1alpha1, kind: Site, metadata: {name: ours}, spec: {hosts: [%[2]s]}}
---
{apiVersion: crawl.example.com/v1alpha1, kind: Site, metadata: {name: one-try}, spec: {hosts: [one-try.test], maxTries: 1, learning: Disabled}}
---
{apiVersion: crawl.example.com/v1alpha1, kind: Site, metadata: {name: opaque}, spec: {hosts: [opaque.test], passthrough: true}}
`

// runRig has HTTPS sites behind a proxy, and runs epx in processes of its own.
type runRig struct {
	dir string
	// proxyAddress is the host and port of the proxy.
	proxyAddress string
	// inputs are the flags that give a gateway the proxies.
	inputs []string
	// env has further variables for epx.
	env []string
}

// newRunRig serves each site under its host. The proxy cannot reach dead.test or any other host.
func newRunRig(t *testing.T, sites map[string]http.HandlerFunc) *runRig {
	hosts := []string{"dead.test"}
	for host := range sites {
		hosts = append(hosts, host)
	}
	signed := selfsigned.New(x509.Certificate{DNSNames: hosts})
	web := servers.Unstarted(t, servers.AnyPort, func(w http.ResponseWriter, r *http.Request) { sites[r.Host](w, r) })
	web.TLS = signed.Config()
	web.StartTLS()
	probed := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(probed.Close)
	proxy := servers.Listen(t, servers.AnyPort)
	servers.Proxy(t, proxy,
		forwardproxy.Config{Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			host, _, _ := net.SplitHostPort(address)
			switch {
			case sites[host] != nil:
				return new(net.Dialer).DialContext(ctx, network, web.Listener.Addr().String())
			case host == "probe.test":
				return new(net.Dialer).DialContext(ctx, network, probed.Listener.Addr().String())
			}
			return nil, syscall.ECONNREFUSED
		}})

	r := &runRig{dir: t.TempDir(), proxyAddress: proxy.Addr().String()}
	self, err := os.Executable()
	if err := errors.Join(err, os.Symlink(self, filepath.Join(r.dir, "epx"))); err != nil {
		t.Fatal(err)
	}
	spec := fmt.Sprintf(`mode: External, endpoint: {host: 127.0.0.1, port: %d}, healthCheck: {url: "http://probe.test/"}`,
		servers.Port(proxy))
	ours := slices.DeleteFunc(hosts, func(host string) bool {
		return strings.HasSuffix(host, "one-try.test") || host == "opaque.test"
	})
	objects := writeFile(t, r.dir, "objects.yaml", fmt.Sprintf(rigObjects, spec, strings.Join(ours, ", ")))
	r.inputs = []string{"-f", objects, "--site-ca-file", writeFile(t, r.dir, "sites.crt", string(signed.PEM))}
	return r
}

// epx returns a command that finds only the rig's data directory, and finds epx in its PATH.
func (r *runRig) epx(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, filepath.Join(r.dir, "epx"), args...)
	cmd.Env = []string{
		"PATH=" + r.dir + ":" + os.Getenv("PATH"), "HOME=" + r.dir,
		"EPX_DATA_DIR=" + filepath.Join(r.dir, "data"),
	}

	cmd.Env = append(cmd.Env, r.env...)
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = 10 * time.Second
	return cmd
}

// serve starts epx serve, and returns once its proxies work.
func (r *runRig) serve(t *testing.T) *os.Process {
	const anyPort = "127.0.0.1:0"
	cmd := r.epx(t.Context(), append([]string{
		"serve", "--listen", anyPort, "--api-listen", anyPort, "--console-listen", anyPort,
	}, r.inputs...)...)
	cmd.Stderr = t.Output()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cmd.Wait() })

	eventually.True(t, "the proxies of epx serve work", func() bool {
		out, _ := r.epx(t.Context(), "get", "proxies", "-o", "json").Output()
		return strings.Count(strings.ReplaceAll(string(out), " ", ""), `"healthy":true`) == 3
	})
	return cmd.Process
}

// finishedRun is a run that has ended.
type finishedRun struct {
	summary.Document
	notes string
}

func (j finishedRun) String() string { return fmt.Sprintf("%+v\n%s", j.Document, j.notes) }

// run runs a script with inspection. Its Budgets begin at zero, unless r.env names a state directory.
func (r *runRig) run(t *testing.T, script string, flags ...string) (j finishedRun) {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()

	file := filepath.Join(t.TempDir(), "summary.json")
	cmd := r.epx(ctx, slices.Concat([]string{"run", "--inspect", "--summary-file", file},
		flags, []string{"--", "sh", "-c", script})...)
	cmd.Env = slices.Insert(cmd.Env, 0, "XDG_STATE_HOME="+t.TempDir())
	var notes strings.Builder
	cmd.Stderr = &notes
	cmd.Run()
	j.notes = notes.String()

	data, err := os.ReadFile(file)
	if err != nil || json.Unmarshal(data, &j.Document) != nil || j.ExitCode != cmd.ProcessState.ExitCode() {
		t.Fatalf("epx has ended with %v, the summary is %q (%v), and the notes are\n%s",
			cmd.ProcessState, data, err, j.notes)
	}
	return j
}

// together runs subtests at the same time, however few processors there are, because they mostly wait.
func together(t *testing.T, tests map[string]func(*testing.T)) {
	var running sync.WaitGroup
	for name, test := range tests {
		running.Go(func() { t.Run(name, test) })
	}
	running.Wait()
}
