//go:build linux

package image

import (
	"crypto/sha256"
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

func bench(name string, since time.Time) {
	fmt.Printf("bench %s %.1f\n", name, time.Since(since).Seconds())
}

// fetch waits until the host gets a page through the gateway, and returns it.
func (c *container) fetch(gateway, site string) (page string) {
	c.t.Helper()
	withinLimit.Succeeds(c.t, "a page through the gateway", func() (err error) {
		page, err = try(curl("--fail", "-x", c.published(gateway), site))
		return err
	})
	return page
}

func TestImage_RunsTheDemoAndKeepsItsStateAcrossContainers(t *testing.T) {
	h := newHost(t)
	began := time.Now()
	c := h.run("--demo")
	site := regexp.MustCompile(`url\)" (http://\S+)`).FindStringSubmatch(c.printed())[1]

	c.epx("create", "pool", "first", "--replicas", "3")
	gateway := c.epx("url", "--pool", "first")
	c.fetch(gateway, site)
	bench("image_first_page_seconds", began)

	list := c.command("epx", "import", "-", "--source", "acme")
	list.Stdin = strings.NewReader(c.fetch(gateway, site+"vendor.txt"))
	output(t, list)
	vendor := c.epx("url", "--attr", "source=acme")
	c.epx("ban", c.fetch(vendor, site), "--target", "shop.example", "--for", "1h")
	ca := c.epx("ca")

	for _, stop := range []syscall.Signal{syscall.SIGKILL, syscall.SIGTERM} {
		began = time.Now()
		if code := c.end(stop); stop == syscall.SIGTERM {
			bench("image_stop_seconds", began)
			if code != 0 {
				t.Errorf("SIGTERM ended the container with %d", code)
			}
			if strings.Contains(c.printed(), "Not deleted") {
				t.Error("the container says that its local proxies remain")
			}
		}

		began = time.Now()
		c = h.run()
		c.fetch(gateway, site)
		// At the second restart, the pool's members have died twice soon after their start, so the
		// operator delays their replacement.
		if stop == syscall.SIGKILL {
			bench("image_restart_seconds", began)
		}
		c.fetch(vendor, site)
		withinLimit.True(t, "the pool's three processes", func() bool { return len(children(c.operator(), "egress-proxy")) == 3 })
		c.checkBan("acme-")
		if c.epx("ca") != ca {
			t.Errorf("the CA has changed after the container was %v", stop)
		}
	}

	c.epx("scale", "pool", "first", "--replicas", "3", "--timeout", "3m") // It waits until they are ready.
	checkPorts(t, c, gateway, site)
	output(t, c.command(h.config.Healthcheck.Test[1:]...))
	checkReaping(t, c)

	password, _ := parse(t, gateway).User.Password()
	if log := c.printed(); strings.Contains(log, password) || strings.Contains(log, "/login") {
		t.Error("the container has printed credentials")
	}

	if out := c.epx("down", "--destroy"); !strings.Contains(out, "Deleted all instances and data.") || c.wait() != 0 {
		t.Errorf("epx down --destroy printed %q, and the container ended with %d", out, c.wait())
	}
	if left, _ := os.ReadDir(h.engine.volume()); len(left) > 0 {
		t.Errorf("the volume still has %v", left)
	}
}

func TestImage_RunsServeAndKeepsItsStateAcrossContainers(t *testing.T) {
	h := newHost(t)
	h.entrypoint = "epx"
	serve := []string{"serve", "--demo", "--listen=:3180"}
	c := h.run(serve...)

	site := regexp.MustCompile(`Demo site (http://\S+)`).FindStringSubmatch(c.printed())[1]
	gateway, ca := c.epx("url", "--session", "cart"), c.epx("ca")
	exit := c.fetch(gateway, site)
	output(t, c.command(h.config.Healthcheck.Test[1:]...))
	c.epx("run", "--inspect", "--", "epx", "status")

	c.end(syscall.SIGKILL)
	c = h.run(serve...)
	if got := c.fetch(gateway, site); got != exit || c.epx("ca") != ca {
		t.Errorf("the session has moved from %s to %s, or the CA has changed", exit, got)
	}
	if code := c.end(syscall.SIGTERM); code != 0 {
		t.Errorf("SIGTERM ended the container with %d", code)
	}
}

// checkBan checks that a proxy whose name has the prefix is in cooldown.
func (c *container) checkBan(prefix string) {
	c.t.Helper()
	if bans := c.epx("get", "cooldowns"); !regexp.MustCompile(`\n` + prefix + `.* shop\.example +banned `).MatchString(bans) {
		c.t.Errorf("the ban is lost:\n%s", bans)
	}
}

func parse(t *testing.T, text string) *url.URL {
	u, err := url.Parse(text)
	must(t, err)
	return u
}

// checkPorts checks that the host reaches only the declared ports, and that each of them needs
// credentials.
func checkPorts(t *testing.T, c *container, gateway, site string) {
	var open []string
	for line := range strings.Lines(output(t, exec.Command("nsenter", "--target", fmt.Sprint(c.pid()), "--net", "ss", "-Hltn"))) {
		if host, port, _ := net.SplitHostPort(strings.Fields(line)[3]); !net.ParseIP(host).IsLoopback() {
			open = append(open, port+"/tcp")
		}
	}
	undeclared := func(port string) bool {
		_, ok := c.config.ExposedPorts[port]
		return !ok
	}
	if len(open) != len(c.config.ExposedPorts) || slices.ContainsFunc(open, undeclared) {
		t.Errorf("%v are open, and the image declares %v", open, c.config.ExposedPorts)
	}

	// The requests name a loopback address, as they would through a published port.
	status := func(args ...string) string {
		return output(t, curl(append([]string{"-o", os.DevNull, "-w", "%{http_code}"}, args...)...))
	}
	forward := "127.0.0.1::" + c.engine.publishedAddress(c) + ":"
	got := []string{
		status("-x", c.published("http://"+parse(t, gateway).Host), site),
		status("--connect-to", forward, "http://127.0.0.1:8090/v1/proxies"),
		status("--connect-to", forward, "http://127.0.0.1:8091/"),
		status("--connect-to", forward, "--location", "--cookie", "", c.epx("console")),
	}
	if want := []string{"407", "401", "401", "200"}; !slices.Equal(got, want) {
		t.Errorf("the gateway, the API and the console without credentials, and the console's link, gave %v, want %v", got, want)
	}
}

// checkReaping orphans the local proxies by killing the operator, and then deletes them.
func checkReaping(t *testing.T, c *container) {
	must(t, syscall.Kill(c.operator(), syscall.SIGKILL))
	withinLimit.True(t, "orphans", func() bool { return len(children(c.pid(), "egress-proxy")) == 3 })
	withinLimit.True(t, "the operator's log in the output", func() bool { return strings.Contains(c.printed(), "\n[operator] ") })
	c.epx("scale", "pool", "first", "--replicas", "1", "--timeout", "3m")
	withinLimit.True(t, "two orphans to be reaped", func() bool { return len(children(c.pid(), "egress-proxy")) <= 1 })
}

// checkOtherUsers starts containers on the volume of a stopped one, as root and as an unrelated
// user. Both must fail, and say who must own the volume.
func checkOtherUsers(t *testing.T, h *host) {
	owner := h.id
	defer func() { h.id = owner }()
	for id, want := range map[string]string{"0": "belongs to the user " + owner, "1000": "runs as the user 1000, who must own /data/epx"} {
		h.id = id
		if c := h.start(); c.wait() != 1 || !strings.Contains(c.printed(), want) {
			t.Errorf("as the user %s, the container ended with %d and printed %q, want %q", id, c.wait(), c.printed(), want)
		}
	}
}

func TestImage_ExitsFromEachContainersAddressAsAnyUser(t *testing.T) {
	h := newHost(t)
	h.id = "4321"
	hostAddress := h.engine.address(1)
	allow := "--gateway-arg=--allow-destinations=" + hostAddress + "/32"
	c := h.run(allow)
	site := servers.Site(t, hostAddress+":0", servers.EchoExit)

	// An edit of the providers file must not keep its exit from being updated.
	h.shell(`echo "    allowDestinations: [$2/32]" >>"$1/epx/providers.yaml"`, h.engine.volume(), hostAddress)
	c.end(syscall.SIGTERM)
	checkOtherUsers(t, h)

	c = h.run(allow)
	c.epx("create", "pool", "own", "--probe-url", site, "--timeout", "3m")
	gateway := c.epx("url")

	for _, h.keepAddress = range []bool{false, true} {
		c.epx("ban", c.address, "--target", "shop.example", "--for", "1h")
		c.end(syscall.SIGKILL)
		c = h.run(allow)
		if exit := c.fetch(gateway, site); exit != c.address {
			t.Errorf("the site saw %s, want %s", exit, c.address)
		}
	}
	c.checkBan("own-")

	h.keepAddress = false
	if second := h.start(); second.wait() == 0 || !strings.Contains(second.printed(), "already running") {
		t.Errorf("a second container on the volume ended with %d", second.wait())
	}
	if second := h.start("--detach"); second.wait() == 0 || !strings.Contains(second.printed(), "pass it to docker run") {
		t.Errorf("--detach ended with %d", second.wait())
	}
	// The process ID that is stored in the volume refers to a different process in this container.
	h.entrypoint = "epx"
	if second := h.start("down"); second.wait() == 0 || !strings.Contains(second.printed(), "runs in another container") {
		t.Errorf("epx down in a second container ended with %d", second.wait())
	}
	c.fetch(gateway, site)
}

func TestImage_DescribesEveryProgram(t *testing.T) {
	root := unpack(t)
	read := func(name string) []byte {
		data, err := os.ReadFile(filepath.Join(root, name))
		must(t, err)
		return data
	}

	programs, err := os.ReadDir(filepath.Join(root, "usr/local/bin"))
	must(t, err)
	sbom := string(read("usr/share/doc/egress-proxies-operator/sbom.cdx.json"))
	for _, p := range programs {
		if sum := fmt.Sprintf("%x", sha256.Sum256(read("usr/local/bin/"+p.Name()))); !strings.Contains(sbom, sum) {
			t.Errorf("the bill of materials lacks %s", p.Name())
		}
	}

	for name, module := range map[string]string{"etcd": "go.etcd.io/etcd/server/v3", "kube-apiserver": "k8s.io/kubernetes"} {
		if !strings.Contains(string(read("usr/share/doc/"+name+"/THIRD-PARTY-NOTICES")), "\n"+module+" v") {
			t.Errorf("the notices of %s lack %s", name, module)
		}
		verify := exec.Command("go", "-C", "../../hack/supply", "run", ".", "verify",
			"-sbom", filepath.Join(root, "usr/share/doc", name, "sbom.cdx.json"), filepath.Join(root, "usr/local/bin", name))
		output(t, verify)
	}
}
