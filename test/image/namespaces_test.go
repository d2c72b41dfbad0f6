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

// enter is a script that does what a container runtime does, with a read-only root and no /tmp. It
// first waits for a line on its standard input, which says that its network interface exists.
const enter = `set -e
read -r _
echo "$NAME" >/proc/sys/kernel/hostname
ip link set lo up
ip address add "$ADDRESS/24" dev eth0
ip link set eth0 up
ip route add default via "$GATEWAY"
mount --make-rprivate /
mount --bind -o ro "$ROOT" "$ROOT"
mount -t proc proc "$ROOT/proc"
mount --bind /dev/null "$ROOT/dev/null"
mount --bind "$VOLUME" "$ROOT/data"
exec env -i $IMAGE_ENV "$(command -v unshare)" --root="$ROOT" --wd=/ --setuid="$ID" --setgid="$ID" -- "$@"
`

// namespaces is the engine for a host where Podman does not work. It starts the unpacked image in
// Linux namespaces.
type namespaces struct{ root, data string }

func newNamespaces(h *host) *namespaces {
	n := &namespaces{root: unpack(h.t), data: filepath.Join(h.t.TempDir(), "volume")}
	// Like a real engine, add the mount points, and fill the new volume from the image.
	h.shell(`cd "$1"; chmod 755 .; mkdir proc dev; touch dev/null; cp -a data "$2"`, n.root, n.data)
	h.shell(`ip link add bridge0 up address 02:00:00:00:00:01 type bridge; ip address add "$1/24" dev bridge0`, n.address(1))
	return n
}

func (n *namespaces) volume() string { return n.data }

func (*namespaces) address(i int) string { return fmt.Sprint("10.53.0.", i) }

func (n *namespaces) start(c *container, log *os.File) *exec.Cmd {
	entrypoint := c.config.Entrypoint
	if c.entrypoint != "" {
		entrypoint = []string{c.entrypoint}
	}

	cmd := exec.Command("sh", slices.Concat([]string{"-c", enter, "sh"}, entrypoint, c.args)...)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.Env = append(os.Environ(), "NAME="+c.name, "ADDRESS="+c.address, "GATEWAY="+n.address(1), "ROOT="+n.root, "VOLUME="+n.data, "ID="+c.id,
		"IMAGE_ENV="+strings.Join(c.config.Env, " "))
	ids := []syscall.SysProcIDMap{{Size: 65536}}
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWPID | syscall.CLONE_NEWNS | syscall.CLONE_NEWNET | syscall.CLONE_NEWUTS,
		UidMappings: ids, GidMappings: ids, GidMappingsEnableSetgroups: true,
	}

	proceed, err := cmd.StdinPipe()
	must(c.t, err)
	defer proceed.Close() // If the pipe is closed without a line, the script exits.
	must(c.t, cmd.Start())
	c.shell(`ip neighbour flush dev bridge0; ip link add "$1" up master bridge0 type veth peer name eth0 netns "$2"`, c.name, strconv.Itoa(cmd.Process.Pid))
	fmt.Fprintln(proceed)
	return cmd
}

func (*namespaces) pid(c *container) int { return c.client.Process.Pid }

func (*namespaces) signal(c *container, s syscall.Signal) { _ = c.client.Process.Signal(s) }

func (n *namespaces) command(c *container, args []string) *exec.Cmd {
	cmd := exec.Command("nsenter", append([]string{
		"--target", strconv.Itoa(n.pid(c)), "--user", "--pid", "--mount", "--net", "--uts", "--root", "--wd", "--setuid", c.id, "--setgid", c.id, "--",
	}, args...)...)
	cmd.Env = c.config.Env
	return cmd
}

// publishedAddress is the container's own address, to which docker run --publish would forward.
func (*namespaces) publishedAddress(c *container) string { return c.address }
