//go:build linux

package host

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/egress-proxies/egress-proxies-operator/hack/components"
)

// Up starts the hosts and returns when each accepts domains and SSH connections. It prints each
// finished step and the elapsed time to standard error. It never stops a process, because the
// processes end with their namespaces.
func Up(ctx context.Context, c Config) (components.Command, error) {
	command := components.Command{Args: c.Command, Env: c.Env(), Socket: controlSocket}
	if err := errors.Join(os.MkdirAll(programs, 0o755), mountUnlockedShadow(), linkControl(), addNameserver(), openKVM()); err != nil {
		return command, err
	}

	report := components.NewReport("hypervisor", os.Stderr)
	var steps []components.Step
	var define []func(context.Context) error
	for _, h := range c.hosts() {
		if err := errors.Join(h.writeSSHD(), h.writeLibvirt(), h.writeEnter()); err != nil {
			return command, err
		}
		virtlogd, libvirtd, sshd := h.virtlogd(), h.libvirtd(), h.sshd()
		command.Processes = append(command.Processes, virtlogd, libvirtd, sshd)
		define = append(define, h.define)
		steps = append(steps,
			components.Step{Name: "libvirt on " + h.name(), Do: components.InOrder(virtlogd.Start, libvirtd.Start)},
			components.Step{Name: "sshd on " + h.name(), Do: sshd.Start},
		)
	}

	if err := report.Together(ctx, steps...); err != nil {
		return command, err
	}

	// The hosts are set up one after the other, because each libvirtd creates the same iptables
	// chains if they do not exist yet.
	return command, report.Together(ctx, components.Step{Name: "networks and pools", Do: components.InOrder(define...)})
}

// linkControl creates the symbolic link through which a shell runs this program as ControlProgram.
func linkControl() error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	return os.Symlink(self, filepath.Join(programs, ControlProgram))
}
