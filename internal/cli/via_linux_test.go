package cli

import (
	"context"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/installed"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/isolated"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/selfsigned"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// officeNetwork adds the namespace "office", which reaches only 10.9.0.1. The entries are at
// 198.51.100.1, and only the hosts file outside the office knows vendor.test.
const officeNetwork = `set -e
mount -t tmpfs none /run
mount -t tmpfs none /dev/shm
mkdir /run/sshd
printf '127.0.0.1 localhost\n198.51.100.1 vendor.test\n' > /run/hosts
printf '127.0.0.1 localhost\n169.254.7.7 internal.test\n' > /run/office-hosts
mount --bind /run/hosts /etc/hosts
ip netns add office
ip link add out type veth peer name in netns office
ip address add 10.9.0.1/24 dev out
ip address add 198.51.100.1/32 dev lo
ip link set out up
ip -n office address add 10.9.0.2/24 dev in
ip -n office link set in up
ip -n office link set lo up
ssh-keygen -q -t ed25519 -N '' -f /run/key
echo "10.9.0.1 $(cat /run/key.pub)" > /run/known
echo "me:$(openssl passwd -apr1 zzz)" > /run/passwords
`

// officeSquid has Squid's usual rule about ports, with those of the entries added.
const officeSquid = `http_port 10.9.0.1:3128
auth_param basic program /usr/lib/squid/basic_ncsa_auth /run/passwords
acl SSL_ports port 443 8080 8081
acl staff proxy_auth REQUIRED
http_access deny !staff
http_access deny CONNECT !SSL_ports
http_access allow staff
visible_hostname squid.test
dns_nameservers 127.0.0.1
pinger_enable off
pid_filename none
access_log none
cache_log /dev/null
`

const (
	// The last three entries have a closed port, a port that Squid forbids, and a forbidden address.
	officeList = "http://u:p@198.51.100.1:8080\nsocks5://u:p@vendor.test:8080\n" +
		"http://198.51.100.1:8081\nhttp://198.51.100.1:9000\nhttp://internal.test:8080\n"
	officePages = 200
)

// office runs epx where a proxy is the only way to the entries of its list.
type office struct {
	dir   string
	flags []string
	// beforePage is called for each request to the site.
	beforePage atomic.Pointer[func(*http.Request)]
}

func newOffice(t *testing.T) *office {
	if out, err := exec.Command("sh", "-c", officeNetwork).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	o := &office{dir: t.TempDir()}
	self, _ := os.Executable()
	if err := os.Symlink(self, filepath.Join(o.dir, "epx")); err != nil {
		t.Fatal(err)
	}
	writeFile(t, o.dir, "list.txt", officeList)

	signed := selfsigned.New(x509.Certificate{DNSNames: []string{"shop.test"}})
	o.flags = []string{
		"--probe-url=https://shop.test/", "--site-ca-file", writeFile(t, o.dir, "ca.pem", string(signed.PEM)),
	}
	site := servers.Unstarted(t, servers.AnyPort, func(w http.ResponseWriter, r *http.Request) {
		if before := o.beforePage.Load(); before != nil {
			(*before)(r)
		}
		fmt.Fprintln(w, "page", r.URL.Path)
	})
	site.TLS = signed.Config()
	site.StartTLS()

	servers.Proxy(t, servers.Listen(t, "198.51.100.1:8080"), forwardproxy.Config{
		SOCKS5: true,
		Authorize: func(username, password string, _ bool) bool {
			if username+":"+password != "u:p" {
				t.Errorf("an entry has got the login %s:%s", username, password)
			}
			return true
		},
		Dial: func(context.Context, string, string) (net.Conn, error) {
			return net.Dial("tcp", site.Listener.Addr().String())
		},
	})
	return o
}

// command returns a command that runs in the office.
func (o *office) command(t *testing.T, args ...string) *exec.Cmd {
	const withHosts = `mount --bind /run/office-hosts /etc/hosts && exec "$@"`
	cmd := exec.CommandContext(t.Context(), "ip",
		append([]string{"netns", "exec", "office", "sh", "-c", withHosts, "sh"}, args...)...)
	cmd.Dir = o.dir
	cmd.Env = []string{"PATH=" + o.dir + ":" + os.Getenv("PATH"), "HOME=" + o.dir, "EGRESS_VIA_CREDENTIALS=me:zzz"}
	return cmd
}

// expect runs epx, and checks its exit code and its output.
func (o *office) expect(t *testing.T, args string, code int, pattern string) {
	t.Helper()
	cmd := o.command(t, slices.Concat([]string{"epx"}, strings.Fields(args), o.flags)...)
	out, _ := cmd.CombinedOutput()
	t.Logf("epx %s\n%s", args, out)
	if cmd.ProcessState.ExitCode() != code || !regexp.MustCompile(pattern).Match(out) ||
		strings.Contains(string(out), "zzz") {
		t.Errorf("got %v, want the exit code %d, %s and no password", cmd.ProcessState, code, pattern)
	}
}

// startServer starts cmd, and returns when the office can connect to address.
func (o *office) startServer(t *testing.T, cmd *exec.Cmd, address string) (kill func()) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	kill = sync.OnceFunc(func() {
		syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		cmd.Wait()
	})
	t.Cleanup(kill)

	connect := ": < /dev/tcp/" + strings.Replace(address, ":", "/", 1)
	eventually.Succeeds(t, address+" listens", func() error { return o.command(t, "bash", "-c", connect).Run() })
	return kill
}

// crawlThroughRestart kills the proxy while the site has a request, and starts it again once epx has
// reported that.
func (o *office) crawlThroughRestart(t *testing.T, via string, kill func(), start func() func()) {
	o.beforePage.Store(new(func(r *http.Request) {
		if r.URL.Path == "/50" {
			kill()
		}
	}))
	notesFile, err := os.Create(filepath.Join(t.TempDir(), "notes"))
	if err != nil {
		t.Fatal(err)
	}
	defer notesFile.Close()
	notes := func() string {
		data, _ := os.ReadFile(notesFile.Name())
		return string(data)
	}
	defer func() { t.Log(notes()) }()

	script := fmt.Sprintf("env; curl -sZ --no-progress-meter --parallel-max 8 'https://shop.test/[1-%d]'", officePages)
	run := []string{"epx", "run", "--inspect", "--max-lost=0", "--proxies=list.txt", "--via", via}
	cmd := o.command(t, slices.Concat(run, o.flags, []string{"--", "sh", "-c", script})...)
	var out strings.Builder
	cmd.Stdout, cmd.Stderr = &out, notesFile
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	message := "epx: the --via proxy " + via + " cannot be reached"
	eventually.True(t, "epx reports the proxy", func() bool {
		return strings.Contains(notes(), "epx: the --via proxy")
	})
	start()

	if err := cmd.Wait(); err != nil || strings.Count(out.String(), "page /") != officePages {
		t.Errorf("got %d of %d pages and the error %v", strings.Count(out.String(), "page /"), officePages, err)
	}
	if strings.Count(notes(), message) > 1 || strings.Contains(notes()+out.String(), ":zzz") {
		t.Error("want one message, and no password in the notes or the command's environment")
	}
}

func TestVia_WorksWhereAProxyIsTheOnlyWayOut(t *testing.T) {
	tier.Full(t, "it runs Squid and ssh in network namespaces")
	for _, program := range []string{"squid", "/usr/sbin/sshd", "ssh", "openssl", "curl"} {
		installed.Need(t, program)
	}
	if !isolated.Inside() {
		isolated.Rerun(t)
		return
	}
	o := newOffice(t)
	const check, bothWork = "check list.txt https://shop.test/ --rate=100/s --timeout=1m", `(?s)\n1 [^\n]* Working .*\n2 [^\n]* Working .*`
	o.expect(t, check, exit.Failed, `network unreachable`)

	t.Run("Squid", func(t *testing.T) {
		const via = "http://10.9.0.1:3128"
		o.expect(t, check+" --via "+via, exit.Unreachable,
			`^[^\n]*--via proxy `+via+` cannot be reached: connection refused\n$`)
		config := writeFile(t, t.TempDir(), "squid.conf", officeSquid)
		start := func() func() { return o.startServer(t, exec.Command("squid", "-N", "-f", config), "10.9.0.1:3128") }
		kill := start()

		o.expect(t, check+" --via "+via, 0,
			bothWork+via+` does not connect to 198.51.100.1:8081: status 503.*CONNECT to port 9000.*link-local`)
		wrong := writeFile(t, o.dir, "wrong.txt", "me:zzzz")
		o.expect(t, check+" --via "+via+" --via-credentials-file "+wrong,
			exit.Unreachable, `^[^\n]*rejects the login[^\n]*\n$`)
		o.crawlThroughRestart(t, via, kill, start)
	})

	t.Run("ssh -D", func(t *testing.T) {
		const via = "socks5://127.0.0.1:1080"
		const sshd = "/usr/sbin/sshd -D -f /dev/null -h /run/key -o AuthorizedKeysFile=/run/key.pub -o StrictModes=no -o PidFile=none -o UsePAM=yes"
		const ssh = "ssh -F none -N -D 127.0.0.1:1080 -i /run/key -o UserKnownHostsFile=/run/known -o BatchMode=yes root@10.9.0.1"
		o.startServer(t, exec.Command("sh", "-c", "exec "+sshd), "10.9.0.1:22")
		start := func() func() { return o.startServer(t, o.command(t, strings.Fields(ssh)...), "127.0.0.1:1080") }
		kill := start()

		o.expect(t, check+" --via "+via, 0, bothWork+via+` does not connect to 198.51.100.1:8081: connection closed`)
		o.crawlThroughRestart(t, via, kill, start)
	})

	t.Run("the gateway itself", func(t *testing.T) {
		o.expect(t, "serve --proxies=list.txt --listen=127.0.0.1:3180 --via=localhost:3180",
			exit.Failed, `points at this gateway`)
		o.expect(t, "serve --proxies=list.txt --listen=0.0.0.0:3180 --via=10.9.0.2:3180",
			exit.Failed, `points at this gateway`)
	})
}
