//go:build linux

package image

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

const withinLimit = eventually.Within(3 * time.Minute)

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
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s%s", cmd, err, out, &stderr)
	}
	return strings.TrimSpace(string(out)), err
}

// engine runs containers of the image, all with the same volume.
type engine interface {
	// volume returns the volume's directory on the host.
	volume() string
	// address returns the nth address of the containers' network. The first belongs to the host.
	address(n int) string
	// start starts a container whose output goes to log. The returned command ends when the
	// container does, and has its exit code.
	start(c *container, log *os.File) *exec.Cmd
	// pid returns the host's ID of the container's first process.
	pid(c *container) int
	// signal sends a signal to the container's first process, unless it has ended.
	signal(c *container, s syscall.Signal)
	// command returns a command that runs in the container, like docker exec.
	command(c *container, args []string) *exec.Cmd
	// publishedAddress returns the address at which the host reaches the container's ports.
	publishedAddress(c *container) string
}

// host has an engine with the image and one volume.
type host struct {
	t      *testing.T
	engine engine
	config v1.Config
	// id is the containers' user and group.
	id string
	// entrypoint replaces that of the image, unless it is empty.
	entrypoint string
	// keepAddress gives the next container the address of the previous one.
	keepAddress        bool
	started, addresses int
}

// archive returns the path of the image's archive.
func archive(t *testing.T) string {
	path := os.Getenv("TEST_IMAGE")
	if path == "" {
		t.Skip("runs in make test-image, and needs root")
	}
	return path
}

func readImage(t *testing.T) v1.Image {
	img, err := tarball.ImageFromPath(archive(t), nil)
	must(t, err)
	return img
}

// unpack returns a directory with the image's files.
func unpack(t *testing.T) string {
	root := t.TempDir()
	cmd := exec.Command("tar", "--extract", "--numeric-owner", "--directory", root)
	cmd.Stdin = mutate.Extract(readImage(t))
	output(t, cmd)
	return root
}

// newHost moves the calling goroutine and the commands that it starts into a new network namespace,
// which has no route to anything else.
func newHost(t *testing.T) *host {
	file, err := readImage(t).ConfigFile()
	must(t, err)
	h := &host{t: t, config: file.Config}
	h.id, _, _ = strings.Cut(h.config.User, ":")
	if _, ok := h.config.Volumes["/data"]; !ok || len(h.config.Volumes) != 1 {
		t.Fatalf("the volumes are %v, want /data", h.config.Volumes)
	}

	runtime.LockOSThread() // The thread ends with the test.
	if err := syscall.Unshare(syscall.CLONE_NEWNET); err != nil {
		t.Fatalf("creating a network namespace, which needs root: %v", err)
	}
	h.shell("ip link set lo up")

	h.engine = chooseEngine(h)
	return h
}

// chooseEngine prefers Podman, unless TEST_IMAGE_ENGINE names an engine. It logs its choice.
func chooseEngine(h *host) engine {
	h.t.Helper()
	switch wanted := os.Getenv("TEST_IMAGE_ENGINE"); wanted {
	case "namespaces":
		h.t.Log("running the image in namespaces, as ENGINE asks")
	case "", "podman":
		p, err := newPodman(h)
		if err == nil {
			h.t.Logf("running the image in %s", output(h.t, p.podman("--version")))
			return p
		}
		if wanted != "" {
			h.t.Fatalf("Podman cannot start a container: %v", err)
		}
		h.t.Logf("running the image in namespaces, because Podman cannot start a container: %v", err)
	default:
		h.t.Fatalf("ENGINE is %q, want podman or namespaces", wanted)
	}
	return newNamespaces(h)
}

func (h *host) shell(script string, args ...string) {
	h.t.Helper()
	output(h.t, exec.Command("sh", append([]string{"-ec", script, "sh"}, args...)...))
}

// container is one run of the image's entry point.
type container struct {
	*host
	name, address, log string
	args               []string
	// publish publishes the image's ports on the host. Only one container at a time can do that.
	publish bool
	client  *exec.Cmd
	ended   chan struct{}
	// code is set before ended is closed.
	code int
}

// start starts a container without published ports, and returns at once.
func (h *host) start(args ...string) *container { return h.launch(&container{args: args}) }

// launch gives c a new host name and starts it.
func (h *host) launch(c *container) *container {
	t := h.t
	h.started++
	if !h.keepAddress {
		h.addresses++
	}

	c.host = h
	c.name = fmt.Sprint("container", h.started)
	c.address = h.engine.address(1 + h.addresses)
	c.log = filepath.Join(t.TempDir(), "log")
	c.ended = make(chan struct{})

	log, err := os.Create(c.log)
	must(t, err)
	defer log.Close()
	c.client = h.engine.start(c, log)
	go func() {
		_ = c.client.Wait()
		c.code = c.client.ProcessState.ExitCode()
		close(c.ended)
	}()

	t.Cleanup(func() {
		c.end(syscall.SIGKILL)
		if t.Failed() {
			t.Logf("%s printed:\n%s", c.name, c.printed())
		}
	})
	return c
}

// run starts a container with published ports, and waits until it has printed that it is ready.
func (h *host) run(args ...string) *container {
	h.t.Helper()
	c := h.launch(&container{args: args, publish: true})
	withinLimit.True(h.t, "the gateway's URL", func() bool {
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
	c.engine.signal(c, s)
	return c.wait()
}

func (c *container) wait() int {
	c.t.Helper()
	withinLimit.True(c.t, "the container's end", func() bool {
		select {
		case <-c.ended:
			return true
		default:
			return false
		}
	})
	return c.code
}

func (c *container) pid() int { return c.engine.pid(c) }

func (c *container) command(args ...string) *exec.Cmd { return c.engine.command(c, args) }

func (c *container) epx(args ...string) string {
	c.t.Helper()
	return output(c.t, c.command(append([]string{"epx"}, args...)...))
}

// published returns the URL with which the host reaches a loopback URL of the container.
func (c *container) published(url string) string {
	return strings.Replace(url, "127.0.0.1:", c.engine.publishedAddress(c)+":", 1)
}

// operator returns the host's ID of the operator's process.
func (c *container) operator() int {
	return children(children(c.pid(), "epx")[0], "operator")[0]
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
