package localpeer

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func listen(t *testing.T, address string) net.Listener {
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", address)
	if err != nil {
		t.Skip("the host lacks this address: ", err)
	}
	t.Cleanup(func() { l.Close() })
	return l
}

func accept(t *testing.T, l net.Listener) net.Conn {
	conn := must(l.Accept())
	t.Cleanup(func() { conn.Close() })
	return conn
}

func TestSocket_IsFoundInBothWays(t *testing.T) {
	for name, c := range map[string]struct {
		listen string
		family int
	}{
		"IPv4":                     {"127.0.0.1:0", unix.AF_INET},
		"IPv6":                     {"[::1]:0", unix.AF_INET6},
		"IPv4 from an IPv6 socket": {"127.0.0.1:0", unix.AF_INET6},
	} {
		t.Run(name, func(t *testing.T) {
			l := listen(t, c.listen)
			server := addressOf(l.Addr())
			fd, err := unix.Socket(c.family, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
			if err != nil {
				t.Skip("the host lacks this family: ", err)
			}
			defer unix.Close(fd)

			var to unix.Sockaddr = &unix.SockaddrInet6{Addr: server.Addr().As16(), Port: int(server.Port())}
			if c.family == unix.AF_INET {
				to = &unix.SockaddrInet4{Addr: server.Addr().As4(), Port: int(server.Port())}
			}
			var stat unix.Stat_t
			if err := errors.Join(unix.Fstat(fd, &stat), unix.Connect(fd, to)); err != nil && !errors.Is(err, unix.EINPROGRESS) {
				t.Fatal(err)
			}

			client, want := addressOf(accept(t, l).RemoteAddr()), socket{uid: uint64(os.Geteuid()), inode: stat.Ino}
			for way, find := range map[string]func(_, _ netip.AddrPort) (socket, error){"query": querySocket, "search": searchSocket} {
				if got, err := find(client, server); got != want {
					t.Errorf("the %s gives %+v and %v, want %+v", way, got, err, want)
				}
				if got, err := find(server, netip.AddrPortFrom(server.Addr(), 1)); err == nil {
					t.Errorf("the %s takes the listener %+v for a connection", way, got)
				}
			}
		})
	}
}

func TestCheck_TakesNoClosedSocketForRoots(t *testing.T) {
	l := listen(t, "127.0.0.1:0")
	client := must(net.DialTCP("tcp", nil, l.Addr().(*net.TCPAddr)))
	conn := accept(t, l)

	client.CloseWrite()
	if err := Check(conn); err != nil {
		t.Errorf("a client that has only finished sending got %v", err)
	}
	client.Close()
	if err := Check(conn); !errors.Is(err, ErrClosed) {
		t.Errorf("a client that has left got %v", err)
	}
}

func TestCheck_AdmitsADescendantWhoseFilesAreHidden(t *testing.T) {
	const address = "TEST_LOCALPEER_ADDRESS"
	if to := os.Getenv(address); to != "" { // This is the client.
		must(net.Dial("tcp", to)).Read(make([]byte, 1))
		return
	}
	if os.Geteuid() != 0 {
		t.Skip("needs root, to run a client as another user")
	}

	l := listen(t, "127.0.0.1:0")
	client := exec.CommandContext(t.Context(), "/proc/self/exe", "-test.run="+t.Name())
	client.Dir, client.Env = "/", []string{address + "=" + l.Addr().String()}
	client.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}}
	if err := client.Start(); err != nil {
		t.Skip("another user cannot run this test binary: ", err)
	}
	t.Cleanup(func() { client.Wait() })
	conn := accept(t, l)

	checked := make(chan error)
	go func() {
		runtime.LockOSThread() // The thread has no capabilities afterwards, and ends with the goroutine.
		var none [2]unix.CapUserData
		err := unix.Capset(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &none[0])
		checked <- errors.Join(err, Check(conn))
	}()
	if err := <-checked; err != nil {
		t.Error(err)
	}
}
