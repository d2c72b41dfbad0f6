package vmsamples

import (
	"net"
	"net/http"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/installed"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// These are the addresses of the guest and of its only neighbour. The template rejects the
// documentation ranges, so the public addresses come from other ranges. No packet leaves the two
// namespaces.
const (
	guest4   = "10.9.0.1"
	own4     = "11.9.0.1"
	own6     = "2a00:9::1"
	private4 = "10.9.0.2"
	private6 = "fd00:9::2"
	public4  = "11.9.0.2"
	public6  = "2a00:9::2"
)

// namespace is a thread in a network namespace of its own. Sockets and processes that it creates
// belong to that namespace.
type namespace struct {
	calls chan func()
	tid   int
}

func newNamespace(t *testing.T) *namespace {
	t.Helper()
	n := &namespace{calls: make(chan func())}
	go func() {
		runtime.LockOSThread() // It is never unlocked, so no other goroutine runs in the namespace.
		for call := range n.calls {
			call()
		}
	}()
	t.Cleanup(func() { close(n.calls) })

	if err := n.do(func() error { n.tid = unix.Gettid(); return unix.Unshare(unix.CLONE_NEWNET) }); err != nil {
		t.Skipf("cannot create a network namespace: %v", err)
	}
	return n
}

func (n *namespace) do(f func() error) error {
	result := make(chan error)
	n.calls <- func() { result <- f() }
	return <-result
}

// run runs a program with the given standard input.
func (n *namespace) run(t *testing.T, input, program string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Stdin = strings.NewReader(input)
	var out []byte
	if err := n.do(func() (err error) { out, err = cmd.CombinedOutput(); return err }); err != nil {
		t.Fatalf("%s: %v\n%s", program, err, out)
	}
}

// dial connects from a socket that belongs to uid.
func (n *namespace) dial(t *testing.T, uid int, address string) (conn net.Conn, err error) {
	err = n.do(func() error {
		if err := unix.Setfsuid(uid); err != nil {
			return err
		}
		defer func() { _ = unix.Setfsuid(0) }()
		conn, err = (&net.Dialer{Timeout: 30 * time.Second}).DialContext(t.Context(), "tcp", address)
		return err
	})
	if err == nil {
		t.Cleanup(func() { _ = conn.Close() })
	}
	return conn, err
}

// newNetwork connects a guest, which has loaded the template's nftables rules, to a neighbour. On
// port 80 of all its addresses, the neighbour responds with the request's Cache-Control headers in
// Saw-Cache-Control. The guest serves port 80 too.
func newNetwork(t *testing.T) (guest, neighbour *namespace) {
	t.Helper()
	tier.Full(t, "it runs Squid and nft in network namespaces")
	if os.Geteuid() != 0 {
		t.Skip("network namespaces need root")
	}
	for _, program := range []string{"ip", "nft", "squid", "openssl"} {
		installed.Need(t, program)
	}

	guest, neighbour = newNamespace(t), newNamespace(t)
	guest.run(t, templateFile(t, "/etc/squid/inside.nft"), "nft", "-f", "-")
	guest.run(t, "", "ip", "link", "add", "eth0", "type", "veth", "peer", "name", "eth0", "netns", strconv.Itoa(neighbour.tid))
	for n, addresses := range map[*namespace][]string{
		guest:     {guest4 + "/24", own4 + "/24", "fd00:9::1/64 nodad", own6 + "/64 nodad"},
		neighbour: {private4 + "/24", public4 + "/24", private6 + "/64 nodad", public6 + "/64 nodad"},
	} {
		n.run(t, "link set lo up\nlink set eth0 up\n", "ip", "-batch", "-")
		for _, address := range addresses {
			n.run(t, "address add dev eth0 "+address+"\n", "ip", "-batch", "-")
		}
	}

	origin := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header()["Saw-Cache-Control"] = r.Header["Cache-Control"]
	})}
	t.Cleanup(func() { _ = origin.Close() })
	for _, n := range []*namespace{guest, neighbour} {
		var listener net.Listener
		must(t, n.do(func() (err error) {
			listener, err = (&net.ListenConfig{}).Listen(t.Context(), "tcp", "[::]:80")
			return err
		}))
		go func() { _ = origin.Serve(listener) }()
	}
	return guest, neighbour
}
