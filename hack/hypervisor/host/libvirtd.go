package host

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/hack/components"
)

func (h host) virtlogd() *components.Process {
	p := h.component("virtlogd", "-p", h.pidFile("virtlogd"))
	p.Ready = func(context.Context) error {
		_, err := os.Stat(filepath.Join(filepath.Dir(h.socket()), "virtlogd-sock"))
		return err
	}
	return p
}

func (h host) libvirtd() *components.Process {
	p := h.component("libvirtd", "-p", h.pidFile("libvirtd"))
	// libvirtd serves connections only after all drivers have started and reconnected to the
	// running domains.
	p.Ready = func(ctx context.Context) error { return h.virsh(ctx, "nodeinfo") }
	return p
}

// pidFile returns the path of a component's PID file. The default path would be the same for all hosts.
func (h host) pidFile(component string) string {
	return filepath.Join(private, component+h.suffix+".pid")
}

// virsh runs a command against the host's libvirtd.
func (h host) virsh(ctx context.Context, args ...string) error {
	cmd := exec.CommandContext(ctx, "virsh", append([]string{"--quiet", "-c", h.uri()}, args...)...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("virsh %s: %w: %s", args[0], err, strings.TrimSpace(string(out)))
	}
	return nil
}

// libvirtdConfig restricts the socket to its owner, root, because no polkit is there to authorize
// clients.
func (h host) libvirtdConfig() string {
	return fmt.Sprintf(`unix_sock_rw_perms = "0700"
auth_unix_ro = "none"
auth_unix_rw = "none"
# Otherwise that of the machine, which is one for all hosts.
host_uuid = "e9a30000-5d0c-4ea1-8b1f-%012d"
`, h.number)
}

// qemuConfig turns off the features that the sandbox lacks. QEMU still runs as a separate user.
const qemuConfig = `security_driver = "none"
namespaces = [ ]
`

// writeLibvirt creates libvirt's directories and configuration. libvirt creates everything else in
// them.
func (h host) writeLibvirt() error {
	var errs []error
	folders := h.folders()
	for _, folder := range folders {
		errs = append(errs, os.MkdirAll(folder, 0o755))
	}

	errs = append(errs,
		os.MkdirAll(filepath.Join(folders["/var/lib/libvirt"], filepath.Base(images)), 0o755),
		os.MkdirAll(runLibvirt, 0o755),
		// The domains' console logs go here too.
		os.MkdirAll(filepath.Join(folders["/var/log/libvirt"], "qemu"), 0o755),
		os.WriteFile(h.etc("libvirtd.conf"), []byte(h.libvirtdConfig()), 0o644),
		os.WriteFile(h.etc("qemu.conf"), []byte(qemuConfig), 0o600),
		os.WriteFile(h.etc("virtlogd.conf"), nil, 0o600),
		os.WriteFile(h.etc("libvirt.conf"), []byte("uri_default = \"qemu:///system\"\n"), 0o644),
	)
	return errors.Join(errs...)
}
