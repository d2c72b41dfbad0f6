package host

import (
	"context"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/hack/components"
)

// firstPort is the first host's SSH port. It is unprivileged, so that it is not mistaken for the
// machine's own sshd.
const firstPort = 2201

func (h host) port() int { return firstPort + h.number - 1 }

// address returns the address on which sshd listens.
func (h host) address() string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(h.port())) }

// sshd returns an SSH server that accepts one key for root, and forwards connections to libvirtd's
// socket.
func (h host) sshd() *components.Process {
	p := h.component(lookPath("sshd"), "-D", "-e", "-f", h.privatePath("sshd_config"))
	p.Name = "sshd" + h.suffix
	p.KillsDescendants = true // a kill also cuts the connections, as when a host crashes
	p.Ready = func(ctx context.Context) error { return answersSSH(ctx, h.address()) }
	return p
}

func answersSSH(ctx context.Context, address string) error {
	var d net.Dialer
	conn, err := d.DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	defer conn.Close() //nolint:errcheck // nothing is written
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()

	greeting := make([]byte, 4)
	if _, err := conn.Read(greeting); err != nil {
		return err
	}
	if string(greeting) != "SSH-" {
		return fmt.Errorf("%s answers %q", address, greeting)
	}
	return nil
}

// sshdConfig names every file explicitly, so that sshd reads none of the machine's own configuration.
func (h host) sshdConfig() string {
	return fmt.Sprintf(`ListenAddress %s
HostKey %s
AuthorizedKeysFile %s
PidFile %s
PermitRootLogin prohibit-password
AuthenticationMethods publickey
UsePAM no
UseDNS no
PrintMotd no
MaxStartups 100
LogLevel VERBOSE
`, h.address(), h.privatePath("host_key"), h.privatePath("authorized_keys"), h.pidFile("sshd"))
}

// unlockRoot returns the content of /etc/shadow with root unlocked, or "" if root is not locked.
// Some systems lock the account, and sshd then rejects every key.
func unlockRoot(shadow string) string {
	before, rest, found := strings.Cut("\n"+shadow, "\nroot:!")
	if !found {
		return ""
	}
	_, after, _ := strings.Cut(rest, ":")
	return strings.TrimPrefix(before+"\nroot:*:"+after, "\n")
}

// privilegeSeparation is a directory that sshd requires.
const privilegeSeparation = "/run/sshd"

// writeSSHD writes sshd's keys and configuration.
func (h host) writeSSHD() error {
	if err := os.MkdirAll(h.privatePath(""), 0o700); err != nil {
		return err
	}
	if err := os.MkdirAll(privilegeSeparation, 0o755); err != nil {
		return err
	}
	if err := h.writeKeys(); err != nil {
		return err
	}
	return os.WriteFile(h.privatePath("sshd_config"), []byte(h.sshdConfig()), 0o600)
}
