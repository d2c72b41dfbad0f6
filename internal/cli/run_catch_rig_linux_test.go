package cli

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/installed"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/isolated"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/publicsite"
)

// These prefixes of a command line select who runs it.
const (
	asRoot   = ""
	asNobody = "setpriv --reuid=65534 --regid=65534 --clear-groups"
	// asInDocker is root without the capabilities and the call that Docker withholds.
	asInDocker = "setpriv --bounding-set=-sys_admin,-sys_ptrace program under-filter refuse pidfd_getfd"
)

// catchRig has a public site. Its PATH has epx, and program, which runs one of testPrograms.
type catchRig struct{ *publicsite.Site }

// newCatchRig returns false in the process that has run the test again in its own namespaces.
func newCatchRig(t *testing.T) (r catchRig, isInside bool) {
	if !isolated.Inside() {
		installed.Need(t, "setpriv")
		t.Parallel()
		isolated.Rerun(t)
		return r, false
	}

	r.Site = publicsite.Start(t)
	// Other users cannot enter the directory of the test binary.
	self, _ := os.Executable()
	epx := r.Write(t, "epx", "")
	if err := unix.Mount(self, epx, "", unix.MS_BIND, ""); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { unix.Unmount(epx, unix.MNT_DETACH) })

	program := r.Write(t, "program", fmt.Sprintf("#!/bin/bash\nexec -a program '%s' -test.run='^TestProgram$' -- \"$@\"\n", epx))
	if err := os.Chmod(program, 0o755); err != nil {
		t.Fatal(err)
	}
	return r, true
}

// shell returns a command for a script, in which $LIST are the flags for the rig's proxy.
func (r catchRig) shell(t *testing.T, script string) *exec.Cmd {
	cmd := exec.CommandContext(t.Context(), "sh", "-c", script)
	cmd.Dir = r.Dir
	cmd.Env = []string{
		"PATH=" + r.Dir + ":" + os.Getenv("PATH"), "HOME=" + t.TempDir(), "LIST=" + strings.Join(r.Flags, " "),
		"CURL_CA_BUNDLE=" + r.CAFile,
	}
	cmd.WaitDelay = 10 * time.Second
	return cmd
}

// expect runs a script, and checks its output, with spaces for line breaks, and its notes.
func (r catchRig) expect(t *testing.T, script, output string, notes ...string) string {
	t.Helper()
	var stderr strings.Builder
	cmd := r.shell(t, script)
	cmd.Stderr = &stderr
	stdout, _ := cmd.Output()

	lacksNote := slices.ContainsFunc(notes, func(note string) bool { return !strings.Contains(stderr.String(), note) })
	if got := strings.Join(strings.Fields(string(stdout)), " "); got != output || lacksNote {
		t.Errorf("%s\nhas printed %q, want %q, and should note %q:\n%s", script, got, output, notes, &stderr)
	}
	return stderr.String()
}

// TestProgram is not a test. It is the rig's command program.
func TestProgram(t *testing.T) {
	if filepath.Base(os.Args[0]) != "program" {
		t.Skip("only the tests of catching run this")
	}

	args := os.Args[slices.Index(os.Args, "--")+1:]
	testPrograms := map[string]func([]string) error{
		"under-filter":      execUnderFilter,
		"drop-root-and-get": dropRootAndGet,
		"get":               getWithoutProxy,
		"get-under-signals": getUnderSignals,
		"register-first":    registerFirst,
		"udp":               connectUDP,
		"time":              printTimes,
	}
	if err := testPrograms[args[0]](args[1:]); err != nil {
		fmt.Println(err)
		syscall.Exit(1)
	}
	syscall.Exit(0)
}

// execUnderFilter takes an action, the names of system calls with commas between them, and a command.
func execUnderFilter(args []string) error {
	numbers := map[string]uint32{
		"pidfd_getfd": unix.SYS_PIDFD_GETFD, "seccomp": unix.SYS_SECCOMP, "sched_setattr": unix.SYS_SCHED_SETATTR,
		"process_vm_readv": unix.SYS_PROCESS_VM_READV,
		"acct":             unix.SYS_ACCT,
	}
	action := map[string]uint32{
		"refuse": unix.SECCOMP_RET_ERRNO | uint32(unix.EPERM), "kill": unix.SECCOMP_RET_KILL_PROCESS,
		"listen": unix.SECCOMP_RET_USER_NOTIF,
	}[args[0]]
	filter := []unix.SockFilter{{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}}
	for name := range strings.SplitSeq(args[1], ",") {
		filter = append(filter,
			unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: numbers[name], Jf: 1},
			unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: action})
	}
	filter = append(filter, unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW})

	var flags uintptr
	if action == unix.SECCOMP_RET_USER_NOTIF {
		flags = unix.SECCOMP_FILTER_FLAG_NEW_LISTENER
	}
	runtime.LockOSThread()
	program := &unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
	listener, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, uintptr(unsafe.Pointer(program)))
	if errno != 0 {
		return errno
	}
	unix.FcntlInt(listener, unix.F_SETFD, 0) // It must stay open. Without one, this is standard input.

	path, _ := exec.LookPath(args[2])
	return syscall.Exec(path, args[2:], os.Environ())
}

// dropRootAndGet changes its user without exec, which hides its memory, as the worker of a server does.
func dropRootAndGet(urls []string) error {
	if err := syscall.Setuid(65534); err != nil {
		return err
	}
	return getWithoutProxy(urls)
}

func fetch(transport *http.Transport, url string) (string, error) {
	res, err := (&http.Client{Transport: transport}).Get(url)
	if err != nil {
		return "", err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	return string(body), err
}

func getWithoutProxy(urls []string) error {
	for _, url := range urls {
		body, err := fetch(&http.Transport{}, url)
		if err != nil {
			return err
		}
		fmt.Print(body)
	}
	return nil
}

// getUnderSignals opens 80 connections while it signals each of its threads, and prints every
// distinct result.
func getUnderSignals(urls []string) error {
	go func() {
		for range time.Tick(100 * time.Microsecond) {
			threads, _ := os.ReadDir("/proc/self/task")
			for _, thread := range threads {
				var id int
				fmt.Sscan(thread.Name(), &id)
				unix.Tgkill(os.Getpid(), id, unix.SIGURG)
			}
		}
	}()

	var results sync.Map
	var clients sync.WaitGroup
	for range 8 {
		clients.Go(func() {
			for range 10 {
				body, err := fetch(&http.Transport{DisableKeepAlives: true}, urls[0])
				results.Store(fmt.Sprint(body, err), true)
			}
		})
	}
	clients.Wait()
	for result := range results.Range {
		fmt.Println(result)
	}
	return nil
}

// registerFirst adds its socket to epoll before it connects, as Netty does. It also repeats connect
// to get its result, as Ruby does.
func registerFirst([]string) error {
	socket, _ := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_NONBLOCK, 0)
	poller, _ := unix.EpollCreate1(0)
	unix.EpollCtl(poller, unix.EPOLL_CTL_ADD, socket, &unix.EpollEvent{})
	site := &unix.SockaddrInet4{Addr: [4]byte(net.ParseIP(publicsite.Address).To4()), Port: 80}
	unix.Connect(socket, site)
	if err := unix.EpollCtl(poller, unix.EPOLL_CTL_MOD, socket, &unix.EpollEvent{Events: unix.EPOLLOUT}); err != nil {
		return err
	}
	for n := 0; n < 1; {
		n, _ = unix.EpollWait(poller, make([]unix.EpollEvent, 1), -1)
	}
	if err := unix.Connect(socket, site); err != nil {
		return err
	}

	conn := os.NewFile(uintptr(socket), "")
	io.WriteString(conn, "GET / HTTP/1.1\r\nHost: site.test\r\n\r\n")
	res, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return err
	}
	_, err = io.Copy(os.Stdout, res.Body)
	return err
}

func connectUDP(ports []string) error {
	for _, port := range ports {
		_, err := net.Dial("udp", net.JoinHostPort(publicsite.Address, port))
		fmt.Println(err == nil)
	}
	return nil
}

// These are the ways in which printTimes fetches a page.
const (
	ignoringVariables = iota
	obeyingVariables
	onOpenConnection
)

// printTimes reads ways, fetches a page in each, and prints the nanoseconds that this has taken.
func printTimes(urls []string) error {
	transports := []*http.Transport{
		ignoringVariables: {DisableKeepAlives: true},
		obeyingVariables:  {DisableKeepAlives: true, Proxy: http.ProxyFromEnvironment},
		onOpenConnection:  {Proxy: http.ProxyFromEnvironment},
	}
	for ways := bufio.NewScanner(os.Stdin); ways.Scan(); {
		way, _ := strconv.Atoi(ways.Text())
		began := time.Now()
		if _, err := fetch(transports[way], urls[0]); err != nil {
			return err
		}
		fmt.Println(time.Since(began).Nanoseconds())
	}
	return nil
}
