package dial_test

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kvm/dial"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kvm/dial/sshtest"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/installed"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// openssh starts a real OpenSSH server with one extra line of configuration, and returns its address.
func openssh(t *testing.T, hostKey []byte, authorized ssh.PublicKey, extra string) string {
	t.Helper()
	tier.Standard(t)
	path := installed.Need(t, "/usr/sbin/sshd")

	dir := t.TempDir()
	write(t, filepath.Join(dir, "host"), hostKey)
	write(t, filepath.Join(dir, "authorized"),
		append([]byte("restrict,port-forwarding "), ssh.MarshalAuthorizedKey(authorized)...))
	address := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: ports.Reserve(t)}
	write(t, filepath.Join(dir, "config"), fmt.Appendf(nil,
		"ListenAddress %s\nHostKey %s\nAuthorizedKeysFile %s\nStrictModes no\nUsePAM no\nPidFile none\nPermitRootLogin yes\n%s\n",
		address, filepath.Join(dir, "host"), filepath.Join(dir, "authorized"), extra))

	args := []string{path, "-D", "-e", "-f", filepath.Join(dir, "config")}
	if _, err := os.Stat("/run/sshd"); err != nil && os.Geteuid() == 0 {
		// When run as root, sshd needs /run/sshd, which only its system service creates. Give it a
		// private /run in a mount namespace.
		own := []string{
			"unshare", "--mount", "sh", "-c",
			`mount -t tmpfs -o mode=755 none /run && mkdir -m 755 /run/sshd && exec "$@"`, "-",
		}
		if out, err := exec.Command(own[0], append(own[1:], "true")...).CombinedOutput(); err != nil {
			t.Skipf("there is no /run/sshd, and no mount namespace to make one in: %v: %s", err, out)
		}
		args = append(own, args...)
	}

	var said bytes.Buffer
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Stderr, cmd.WaitDelay = &said, time.Second // sshd's session processes may outlive it and keep stderr open
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}

	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = cmd.Wait()
	}()
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		<-ended
	})

	for deadline := time.Now().Add(patience); time.Now().Before(deadline); {
		if c, err := net.Dial("tcp", address.String()); err == nil {
			_ = c.Close()
			return address.String()
		}

		select {
		case <-ended:
			t.Fatalf("sshd has ended: %s", &said)
		case <-time.After(20 * time.Millisecond):
		}
	}

	t.Fatal("sshd does not listen")
	return ""
}

func TestOpenSSH(t *testing.T) {
	me, err := user.Current()
	if err != nil {
		t.Skipf("there is no user to log in as: %v", err)
	}
	if entry, _ := exec.CommandContext(t.Context(), "getent", "shadow", me.Username).Output(); os.Geteuid() != 0 &&
		bytes.HasPrefix(entry, []byte(me.Username+":!")) {
		t.Skipf("sshd refuses %s, because that account is locked", me.Username)
	}

	for _, kind := range sshtest.Kinds() {
		t.Run(string(kind), func(t *testing.T) {
			data, host := sshtest.NewKeyFile(t, kind, "")
			r := newRig(t, sshtest.Options{})
			keyData, key := sshtest.NewKeyFile(t, kind, "")
			write(t, r.target.KeyFile, keyData)
			r.target.User, r.target.Socket = me.Username, echo(t)
			r.target.Address = openssh(t, data, key.PublicKey(), "")
			r.know(line(r.target.Address, host.PublicKey()))
			r.works()
			r.target.Socket = filepath.Join(t.TempDir(), "gone")
			r.fails(dial.LibvirtUnreachable, r.target.Socket)
			write(t, r.target.KeyFile, data)
			r.fails(dial.SSHAuthFailed, ssh.FingerprintSHA256(host.PublicKey()))
			r.know(line(r.target.Address, r.HostKey()))
			r.fails(dial.HostKeyMismatch)
		})
	}

	t.Run("no forwarding", func(t *testing.T) {
		data, host := sshtest.NewKeyFile(t, sshtest.Ed25519, "")
		r := newRig(t, sshtest.Options{})
		r.target.User, r.target.Socket = me.Username, echo(t)
		r.target.Address = openssh(t, data, r.key.PublicKey(), "AllowStreamLocalForwarding no")
		r.know(line(r.target.Address, host.PublicKey()))
		r.fails(dial.LibvirtUnreachable, "AllowStreamLocalForwarding")
	})

	t.Run("no keys taken", func(t *testing.T) {
		data, host := sshtest.NewKeyFile(t, sshtest.Ed25519, "")
		r := newRig(t, sshtest.Options{})
		r.target.User = me.Username
		r.target.Address = openssh(t, data, r.key.PublicKey(), "PubkeyAuthentication no\nPasswordAuthentication yes")
		r.know(line(r.target.Address, host.PublicKey()))
		r.fails(dial.SSHAuthFailed)
	})
}
