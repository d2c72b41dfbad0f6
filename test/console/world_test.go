package console

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/tools/clientcmd"
	kube "sigs.k8s.io/controller-runtime/pkg/client"
	ctrllog "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane/assets"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/programs"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

var linkPattern = regexp.MustCompile(`http://\S+/login\?code=\S+`)

// world is a running epx up with a pool named shop.
type world struct {
	*testing.T
	bin, dir string
	environ  []string
	// env has the variables that epx env prints. link is the console's login link that epx up printed.
	env  map[string]string
	link string
	api  *client.Client
	kube kube.Client
}

func newWorld(t *testing.T, poolSize int) *world {
	ctrllog.SetLogger(logr.Discard())
	// A socket's path is limited to about 100 bytes, which t.TempDir can exceed.
	dir, err := os.MkdirTemp("", "console") //nolint:usetesting // see above
	w := &world{T: t, bin: filepath.Join(dir, "bin"), dir: dir}
	w.must(err)
	t.Cleanup(func() { os.RemoveAll(dir) })

	if out, err := exec.Command("go", "build", "-o", w.bin+"/", "../../cmd/...").CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}

	controlPlane, err := assets.Ensure(t.Context(), os.Stderr)
	w.must(err)
	w.environ = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + dir, "EPX_DATA_DIR=" + filepath.Join(dir, "data"), "KUBEBUILDER_ASSETS=" + controlPlane}

	// In the foreground, epx up also stops when the test is interrupted.
	w.link = w.start("up", "--demo", "--listen=127.0.0.1:0", "--api-listen=127.0.0.1:0")
	t.Cleanup(func() { w.epx("down", "--destroy") })

	w.must(json.Unmarshal([]byte(w.epx("env", "-o", "json")), &w.env))
	w.api, err = client.New(client.Options{BaseURL: w.env["EGRESS_API"], Token: w.env["DISCOVERY_TOKEN"]})
	w.must(err)
	t.Cleanup(func() { w.api.Close(context.Background()) })

	config, err := clientcmd.BuildConfigFromFlags("", w.env["KUBECONFIG"])
	w.must(err)
	config.QPS = -1
	kinds := runtime.NewScheme()
	w.must(scheme.AddToScheme(kinds))
	w.must(v1alpha1.AddToScheme(kinds))
	w.kube, err = kube.New(config, kube.Options{Scheme: kinds})
	w.must(err)

	w.epx("create", "pool", "shop", "--provider=local", "--replicas", strconv.Itoa(poolSize), "--port", strconv.Itoa(ports.Reserve(t)), "--attr", "country=de")
	return w
}

func needsChromium(t *testing.T) {
	if _, err := exec.LookPath("chromium"); err != nil || os.Getenv("BENCH") == "" {
		t.Skip("runs in make test-console, and needs chromium")
	}
}

// newHost returns a world in which nothing runs yet.
func newHost(t *testing.T) *world {
	dir := t.TempDir()
	w := &world{T: t, bin: filepath.Join(dir, "bin"), dir: dir, environ: []string{"PATH=" + os.Getenv("PATH"), "HOME=" + dir}}
	w.must(programs.Install(t.Context(), w.bin, "epx"))
	return w
}

// awaitOutput waits until a command prints a text, ignoring how words are spaced.
func (w *world) awaitOutput(want string, args ...string) {
	w.Helper()
	eventually.Succeeds(w, fmt.Sprint("epx ", args), func() error {
		out, err := w.command(args...).CombinedOutput()
		if !strings.Contains(strings.Join(strings.Fields(string(out)), " "), want) {
			return fmt.Errorf("%q is not in %s (%w)", want, out, err)
		}
		return nil
	})
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *world) command(args ...string) *exec.Cmd {
	cmd := exec.Command(filepath.Join(w.bin, "epx"), args...)
	cmd.Env = w.environ
	return cmd
}

// epx runs a command and returns its output.
func (w *world) epx(args ...string) string {
	w.Helper()
	cmd, notes := w.command(args...), &strings.Builder{}
	cmd.Stderr = notes
	out, err := cmd.Output()
	if err != nil {
		w.Fatalf("epx %v: %v\n%s", args, err, notes)
	}
	return string(out)
}

// start runs a command until the test ends, and returns the link that it prints.
func (w *world) start(args ...string) string {
	w.Helper()
	cmd := w.command(args...)
	out, err := cmd.StdoutPipe()
	w.must(err)
	cmd.Stderr = w.Output()
	w.must(cmd.Start())

	w.Cleanup(func() {
		cmd.Process.Signal(syscall.SIGTERM)
		if err := cmd.Wait(); err != nil {
			w.Errorf("epx %v: %v", args, err)
		}
	})

	for lines := bufio.NewScanner(out); lines.Scan(); {
		if link := linkPattern.FindString(lines.Text()); link != "" {
			return link
		}
	}
	w.Fatalf("epx %v printed no link", args)
	return ""
}

// until waits for a condition on the object of that name, which it reads into object.
func (w *world) until(what, name string, object kube.Object, met func() bool) {
	w.Helper()
	eventually.True(w, what, func() bool {
		return w.kube.Get(w.Context(), kube.ObjectKey{Namespace: "default", Name: name}, object) == nil && met()
	})
}

// members returns the available members of the pool.
func (w *world) members() (available []client.Proxy) {
	for p, err := range w.api.Proxies(w.Context(), client.ListOptions{Selector: map[string]string{"pool": "shop"}}) {
		if w.must(err); p.Unavailable == "" {
			available = append(available, p)
		}
	}
	return available
}

func (w *world) cooldowns(target string) (n int) {
	for _, err := range w.api.Cooldowns(w.Context(), client.CooldownOptions{Target: target}) {
		w.must(err)
		n++
	}
	return n
}

// fetch requests a page through the gateway, and returns the proxy that served it as
// namespace/name, or "" if none did.
func (w *world) fetch(page string, parameters ...string) string {
	proxy, _ := url.Parse(w.env["EGRESS_GATEWAY"])
	password, _ := proxy.User.Password()
	proxy.User = url.UserPassword(strings.Join(append([]string{proxy.User.Username()}, parameters...), ","), password)
	c := &http.Client{Transport: &http.Transport{Proxy: http.ProxyURL(proxy), DisableKeepAlives: true}, Timeout: eventually.DefaultLimit}
	resp, err := c.Get(page)
	if err != nil {
		return ""
	}

	defer resp.Body.Close()
	io.Copy(io.Discard, resp.Body)
	return resp.Header.Get("X-Egress-Proxy")
}

// repeat calls do at an interval until the test ends.
func (w *world) repeat(interval time.Duration, do func()) {
	var running sync.WaitGroup
	running.Go(func() { wait.Until(do, interval, w.Context().Done()) })
	w.Cleanup(running.Wait)
}
