//go:build linux

package image

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// runFlags make podman run work on a host that has resource limits below Podman's defaults, and
// that lacks systemd, which would run the health checks. They also keep Podman from pulling an
// image and from passing on the host's proxy variables.
var runFlags = []string{
	"--no-healthcheck", "--ulimit=nofile=4096:4096", "--ulimit=nproc=4096:4096", "--pull=never", "--http-proxy=false", "--rm",
}

// podman is an engine with storage of its own in dir. It runs the image as the quickstart does.
type podman struct {
	dir, data string
	// image is an ID, which no registry can resolve.
	image string
}

// newPodman loads the image, and returns an error unless a container with a published port starts.
func newPodman(h *host) (*podman, error) {
	t := h.t
	if _, err := exec.LookPath("podman"); err != nil {
		return nil, fmt.Errorf("%w; hack/install image installs it", err)
	}

	// Podman has no flags for the location of its locks, its cache and its assigned addresses, so
	// mount empty directories there.
	must(t, syscall.Unshare(syscall.CLONE_NEWNS))
	h.shell("mount --make-rprivate /; mount -t tmpfs tmpfs /var/lib; mount -t tmpfs tmpfs /dev/shm")

	id, err := readImage(t).ConfigName()
	must(t, err)
	// Podman limits --runroot to 50 characters, which t.TempDir exceeds.
	dir, err := os.MkdirTemp("", "epx-podman-")
	must(t, err)
	p := &podman{dir: dir, image: id.Hex}
	t.Cleanup(func() { p.remove(h) })

	for _, cmd := range []*exec.Cmd{
		p.podman("load", "--input", archive(t)),
		p.run("--publish=127.0.0.1:3180:3180", "--entrypoint=epx", p.image, "--help"),
	} {
		if _, err := try(cmd); err != nil {
			return nil, err
		}
	}

	output(t, p.podman("volume", "create", "epx"))
	p.data = output(t, p.podman("volume", "inspect", "--format={{.Mountpoint}}", "epx"))
	return p, nil
}

// podman returns a command that needs neither systemd, overlayfs nor cgroups v2.
func (p *podman) podman(args ...string) *exec.Cmd {
	cmd := exec.Command("podman", append([]string{
		"--root=" + p.dir + "/root", "--runroot=" + p.dir + "/run", "--tmpdir=" + p.dir + "/tmp", "--network-config-dir=" + p.dir + "/networks",
		"--runtime=runc", "--storage-driver=vfs", "--cgroup-manager=cgroupfs", "--events-backend=file",
	}, args...)...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + p.dir, "TMPDIR=" + p.dir}
	return cmd
}

func (p *podman) run(args ...string) *exec.Cmd {
	return p.podman(slices.Concat([]string{"run", "--cgroup-parent=/" + p.cgroup()}, runFlags, args)...)
}

func (p *podman) cgroup() string { return filepath.Base(p.dir) }

// remove deletes the storage and the cgroups. It first waits for the processes with which Podman
// cleans up after a container.
func (p *podman) remove(h *host) {
	withinLimit.True(h.t, "Podman's processes to end", func() bool {
		files, _ := filepath.Glob("/proc/[0-9]*/cmdline")
		return !slices.ContainsFunc(files, func(file string) bool {
			cmdline, _ := os.ReadFile(file)
			return strings.Contains(string(cmdline), p.dir)
		})
	})

	must(h.t, os.RemoveAll(p.dir))
	withinLimit.Succeeds(h.t, "removing the cgroups", func() error {
		const script = `for d in /sys/fs/cgroup/"$1" /sys/fs/cgroup/*/"$1"; do [ ! -d "$d" ] || find "$d" -type d -delete; done`
		_, err := try(exec.Command("sh", "-ec", script, "sh", p.cgroup()))
		return err
	})
}

func (p *podman) volume() string { return p.data }

// address is in Podman's default network.
func (*podman) address(n int) string { return fmt.Sprint("10.88.0.", n) }

func (p *podman) start(c *container, log *os.File) *exec.Cmd {
	flags := []string{"--name=" + c.name, "--ip=" + c.address, "--volume=epx:/data"}
	if c.publish {
		flags = append(flags, "--publish=127.0.0.1:3180:3180", "--publish=127.0.0.1:8090:8090", "--publish=127.0.0.1:8091:8091")
	}
	// With the image's own user, run it as the quickstart's command does. Other users also test a
	// read-only root.
	if user := c.id + ":" + c.id; user != c.config.User {
		flags = append(flags, "--user="+user, "--read-only", "--read-only-tmpfs=false")
	}
	if c.entrypoint != "" {
		flags = append(flags, "--entrypoint="+c.entrypoint)
	}

	cmd := p.run(slices.Concat(flags, []string{p.image}, c.args)...)
	cmd.Stdout, cmd.Stderr = log, log
	must(c.t, cmd.Start())
	return cmd
}

func (p *podman) pid(c *container) int {
	pid, err := strconv.Atoi(output(c.t, p.podman("inspect", "--format={{.State.Pid}}", c.name)))
	must(c.t, err)
	return pid
}

func (p *podman) signal(c *container, s syscall.Signal) {
	_ = p.podman("kill", "--signal="+strconv.Itoa(int(s)), c.name).Run()
}

func (p *podman) command(c *container, args []string) *exec.Cmd {
	return p.podman(append([]string{"exec", "--interactive", c.name}, args...)...)
}

func (*podman) publishedAddress(*container) string { return "127.0.0.1" }
