//go:build linux

package image

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

const (
	patience = eventually.Within(3 * time.Minute)
	// hostAddress and the containers' addresses exist only in the test's namespaces, which have no route to anything else.
	hostAddress = "10.53.0.1"
)

// enter does what a container runtime does, with a read-only root and no /tmp. It first waits for its network interface.
const enter = `set -e
read -r _
echo "$NAME" >/proc/sys/kernel/hostname
ip link set lo up
ip address add "$ADDRESS/24" dev eth0
ip link set eth0 up
ip route add default via ` + hostAddress + `
mount --make-rprivate /
mount --bind -o ro "$ROOT" "$ROOT"
mount -t proc proc "$ROOT/proc"
mount --bind /dev/null "$ROOT/dev/null"
mount --bind "$VOLUME" "$ROOT/data"
exec env -i $IMAGE_ENV "$(command -v unshare)" --root="$ROOT" --wd=/ --setuid="$ID" --setgid="$ID" -- "$@"
`

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// output returns what cmd prints. It must succeed.
func output(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	out, err := try(cmd)
	must(t, err)
	return out
}

func try(cmd *exec.Cmd) (string, error) {
	var said strings.Builder
	cmd.Stderr = &said
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s%s", cmd, err, out, &said)
	}
	return strings.TrimSpace(string(out)), err
}

// host has the unpacked image and one volume.
type host struct {
	t            *testing.T
	config       v1.Config
	root, volume string
	// id is the containers' user and group.
	id string
	// keepAddress gives the next container the address of the previous one.
	keepAddress        bool
	started, addresses int
}

// newHost unpacks the image, and moves the calling goroutine and the commands that it starts into a new network namespace.
func newHost(t *testing.T) *host {
	archive := os.Getenv("TEST_IMAGE")
	if archive == "" {
		t.Skip("runs in make test-image, and needs root")
	}
	runtime.LockOSThread() // The thread ends with the test.
	if err := syscall.Unshare(syscall.CLONE_NEWNET); err != nil {
		t.Fatalf("creating a network namespace, which needs root: %v", err)
	}
	img, err := tarball.ImageFromPath(archive, nil)
	must(t, err)
	file, err := img.ConfigFile()
	must(t, err)
	h := &host{t: t, config: file.Config, root: t.TempDir(), volume: filepath.Join(t.TempDir(), "volume")}
	h.id, _, _ = strings.Cut(h.config.User, ":")
	unpack := exec.Command("tar", "--extract", "--numeric-owner", "--directory", h.root)
	unpack.Stdin = mutate.Extract(img)
	output(t, unpack)
	if _, ok := h.config.Volumes["/data"]; !ok || len(h.config.Volumes) != 1 {
		t.Fatalf("the volumes are %v, want /data", h.config.Volumes)
	}
	// An engine adds the mount points, and fills a new volume from the image.
	h.shell(`cd "$1"; chmod 755 .; mkdir proc dev; touch dev/null; cp -a data "$2"; ip link set lo up`, h.root, h.volume)
	return h
}

func (h *host) shell(script string, args ...string) {
	h.t.Helper()
	output(h.t, exec.Command("sh", append([]string{"-ec", script, "sh"}, args...)...))
}

// container is one run of the image's entry point.
type container struct {
	*host
	address, log string
	process      *os.Process
	ended        chan struct{}
	// code is set before ended is closed.
	code int
}

// start returns at once. Each container has a new host name and the same volume.
func (h *host) start(args ...string) *container {
	t := h.t
	h.started++
	if !h.keepAddress {
		h.addresses++
	}
	c := &container{host: h, address: fmt.Sprintf("10.53.0.%d", 1+h.addresses), log: filepath.Join(t.TempDir(), "log"), ended: make(chan struct{})}
	log, err := os.Create(c.log)
	must(t, err)
	defer log.Close()
	cmd := exec.Command("sh", append(append([]string{"-c", enter, "sh"}, h.config.Entrypoint...), args...)...)
	cmd.Stdout, cmd.Stderr = log, log
	name := fmt.Sprint("container", h.started)
	cmd.Env = append(os.Environ(), "NAME="+name, "ADDRESS="+c.address, "ROOT="+h.root, "VOLUME="+h.volume, "ID="+h.id,
		"IMAGE_ENV="+strings.Join(h.config.Env, " "))
	ids := []syscall.SysProcIDMap{{Size: 65536}}
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWPID | syscall.CLONE_NEWNS | syscall.CLONE_NEWNET | syscall.CLONE_NEWUTS,
		UidMappings: ids, GidMappings: ids, GidMappingsEnableSetgroups: true,
	}
	proceed, err := cmd.StdinPipe()
	must(t, err)
	must(t, cmd.Start())
	c.process = cmd.Process
	go func() {
		_ = cmd.Wait()
		c.code = cmd.ProcessState.ExitCode()
		close(c.ended)
	}()
	t.Cleanup(func() {
		c.end(syscall.SIGKILL)
		if t.Failed() {
			t.Logf("%s printed:\n%s", name, c.printed())
		}
	})
	h.shell(`ip link show bridge0 >/dev/null 2>&1 || { ip link add bridge0 up address 02:00:00:00:00:01 type bridge; ip address add `+hostAddress+`/24 dev bridge0; }
		ip neighbour flush dev bridge0
		ip link add "$1" up master bridge0 type veth peer name eth0 netns "$2"`, name, strconv.Itoa(cmd.Process.Pid))
	fmt.Fprintln(proceed)
	return c
}

// run starts a container and waits until it has printed that it is ready.
func (h *host) run(args ...string) *container {
	h.t.Helper()
	c := h.start(args...)
	patience.True(h.t, "the gateway's URL", func() bool {
		select {
		case <-c.ended:
			h.t.Fatalf("the container ended with %d", c.code)
		default:
		}
		return strings.Contains(c.printed(), "Gateway   http://127.0.0.1:3180 ")
	})
	return c
}

func (c *container) printed() string {
	data, _ := os.ReadFile(c.log)
	return string(data)
}

// end signals the first process, and returns its exit code.
func (c *container) end(s syscall.Signal) int {
	_ = c.process.Signal(s)
	return c.wait()
}

func (c *container) wait() int {
	c.t.Helper()
	patience.True(c.t, "the container's end", func() bool {
		select {
		case <-c.ended:
			return true
		default:
			return false
		}
	})
	return c.code
}

// command is docker exec.
func (c *container) command(args ...string) *exec.Cmd {
	cmd := exec.Command("nsenter", append([]string{
		"--target", strconv.Itoa(c.process.Pid), "--user", "--pid", "--mount", "--net", "--uts", "--root", "--wd", "--setuid", c.id, "--setgid", c.id, "--",
	}, args...)...)
	cmd.Env = c.config.Env
	return cmd
}

func (c *container) epx(args ...string) string {
	c.t.Helper()
	return output(c.t, c.command(append([]string{"epx"}, args...)...))
}

// published stands in for docker run --publish, which forwards a loopback port of the host to the container's address.
func (c *container) published(url string) string {
	return strings.Replace(url, "127.0.0.1:", c.address+":", 1)
}

// operator returns the host's ID of the operator's process.
func (c *container) operator() int {
	return children(children(c.process.Pid, "epx")[0], "operator")[0]
}

// children returns the IDs of a process's children that run a program, including zombies.
func children(parent int, program string) (pids []int) {
	files, _ := filepath.Glob("/proc/[0-9]*/stat")
	for _, file := range files {
		var pid, ppid int
		var name, state string
		data, _ := os.ReadFile(file)
		if _, err := fmt.Sscan(string(data), &pid, &name, &state, &ppid); err == nil && ppid == parent && name == "("+program+")" {
			pids = append(pids, pid)
		}
	}
	return pids
}

func curl(args ...string) *exec.Cmd {
	cmd := exec.Command("curl", append([]string{"-q", "-sS", "--max-time", "30"}, args...)...)
	cmd.Env = []string{} // Proxy variables must not apply.
	return cmd
}
