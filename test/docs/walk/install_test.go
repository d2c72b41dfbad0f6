//go:build e2e

package walk

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane/assets"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

// TestTheWaysToInstall follows each method of docs/getting-started/install.md on a real node. It
// starts with an empty cluster, sends a request through a leased proxy, and removes everything
// again. The cluster reaches neither a registry nor the internet. The images are therefore loaded
// in advance under the names that the page uses, and the sample proxy is probed through a website
// on the node, which its provider allows.
func TestTheWaysToInstall(t *testing.T) {
	root := onTheNode(t)
	for name, image := range map[string]string{
		"registry.example.com/egress-proxies-operator:my-build": "E2E_OPERATOR_IMAGE",
		"docker.io/ubuntu/squid:6.6-24.04_beta":                 "E2E_SQUID_IMAGE",
	} {
		output(t, root, "ctr", "--namespace", "k8s.io", "images", "tag", "--force", "docker.io/library/"+os.Getenv(image), name)
	}

	cfg, err := clientcmd.BuildConfigFromFlags("", os.Getenv("KUBECONFIG"))
	must(t, err)
	c, err := client.New(cfg, client.Options{})
	must(t, err)
	defer controlplane.HurryDefinitions(t.Context(), c)()

	site, env := newWebsite(t, os.Getenv("E2E_NODE_IP")), installerEnvironment(t, root)
	const page = "docs/getting-started/install.md"
	check, err := stepsUnder(filepath.Join(root, page), "Check the installation")
	must(t, err)

	for _, way := range []string{"With Helm", "With kustomize"} {
		ok := t.Run(way, func(t *testing.T) {
			steps, err := stepsUnder(filepath.Join(root, page), way)
			must(t, err)

			installed := slices.IndexFunc(steps, func(st step) bool { return strings.HasPrefix(st.command, "kubectl wait ") })
			if installed < 0 {
				t.Fatal("the page does not wait for the sample proxy")
			}
			steps = slices.Insert(steps, installed+1, check...)

			sh := newShell(t, site.clone(t, root), env)
			site.follow(t, sh, steps, "")

			left := runInShell(t, sh, "kubectl get namespaces,crds,clusterroles,clusterrolebindings,secrets,networkpolicies -A -o name")
			if ours := regexp.MustCompile(`(?m)^\S+/\S*(egress-proxies|sample|crawl\.example\.com)\S*$`).FindAllString(left, -1); ours != nil {
				t.Fatalf("left behind: %q", ours)
			}
			fmt.Printf("proved: %d commands of %s, %q, on this cluster: installed, a request through a leased Pod, removed\n", len(steps), page, way)
		})
		if !ok {
			return // The next method needs an empty cluster.
		}
	}
}

// onTheNode skips the test unless it runs in the temporary cluster of hack/cluster. It returns the
// repository's root.
func onTheNode(t *testing.T) string {
	t.Helper()
	if os.Getenv("E2E_CLUSTER_CONTROL") == "" {
		t.Skip("the pages delete all Proxies: they are followed only in the cluster of hack/cluster")
	}
	root, err := filepath.Abs("../../..")
	must(t, err)
	return root
}

// stepsUnder returns the steps of all console blocks below a second-level heading of a page.
func stepsUnder(path, heading string) ([]step, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}

	lines, within := strings.Split(string(data), "\n"), false
	for i, l := range lines {
		if strings.HasPrefix(l, "## ") {
			within = l == "## "+heading
		}
		if !within {
			lines[i] = ""
		} else if l == "```console" {
			lines[i-1] = "<!-- walk -->"
		}
	}
	return parse(lines)
}

// installerEnvironment returns the environment of a reader who has kubectl, Helm and access to the
// cluster.
func installerEnvironment(t *testing.T, root string) []string {
	t.Helper()
	kubectl, err := assets.EnsureKubectl(t.Context(), os.Stderr)
	must(t, err)
	helm := t.TempDir()
	must(t, os.Symlink(output(t, root, "hack/tool", "-n", "helm"), filepath.Join(helm, "helm")))
	return append(environment(t, kubectl+string(os.PathListSeparator)+helm), "KUBECONFIG="+os.Getenv("KUBECONFIG"), "KUBECACHEDIR="+t.TempDir(),
		"HELM_CACHE_HOME="+helm, "HELM_CONFIG_HOME="+helm, "HELM_DATA_HOME="+helm)
}

// website stands in for the internet. It responds with the client's address.
type website struct{ ip, url string }

func newWebsite(t *testing.T, ip string) website {
	t.Helper()
	return website{ip, servers.Site(t, net.JoinHostPort(ip, "8080"), func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, "asked by "+r.RemoteAddr)
	})}
}

// allowedIn returns text with the website added to the allowed destinations of its providers.
func (w website) allowedIn(text string) string {
	return regexp.MustCompile(`(?m)^( +)(machineTypes|pool):$`).ReplaceAllString(text, "${1}allowDestinations: ["+w.ip+"/32]\n$0")
}

// clone copies the parts of the repository that the page needs, and returns their directory. The
// copied samples use the website.
func (w website) clone(t *testing.T, root string) string {
	t.Helper()
	dir := t.TempDir()
	output(t, root, "cp", "-r", "Makefile", "charts", "config", dir)
	for _, sample := range []string{
		"proxy_kubernetes.yaml", "overlay-one-namespace/providers.yaml", "proxy_local.yaml", "providers-config.yaml",
	} {
		path := filepath.Join(dir, "config", "samples", sample)
		data, err := os.ReadFile(path)
		must(t, err)

		text := strings.NewReplacer(
			"\n  provider: pods\n", "\n  provider: pods\n  healthCheck: {url: '"+w.url+"'}\n",
			"\n  healthCheck:\n", "\n  healthCheck:\n    url: '"+w.url+"'\n",
		).Replace(string(data))
		must(t, os.WriteFile(path, []byte(w.allowedIn(text)), 0o600))
	}
	return dir
}

// follow runs the steps, and visits the website through each lease that one of them prints. It
// fails the test unless there is at least one lease.
func (w website) follow(t *testing.T, sh *shell, steps []step, exit string) {
	t.Helper()
	leased := false
	for _, st := range steps {
		got := runInShell(t, sh, w.allowedIn(st.command))
		if strings.HasSuffix(st.command, "/v1/leases") {
			w.visit(t, sh, got, exit)
			leased = true
		}
	}

	if !leased {
		t.Fatalf("none of %d commands leases a proxy", len(steps))
	}
}

// visit requests the website through the lease that curl has printed. It then releases the lease,
// so that the Proxy need not drain. The request must come from the address exit or, if that is
// empty, from the address that the proxy listens on.
func (w website) visit(t *testing.T, sh *shell, printed, exit string) {
	t.Helper()
	var lease struct {
		LeaseID string
		Proxy   struct {
			URL  string
			Auth *struct{ Username, Password string }
		}
	}
	// The output also has curl's progress and the messages of port-forward. A rejected request that
	// curl has retried prints JSON too.
	if err := json.Unmarshal([]byte(regexp.MustCompile(`\{"leaseID".*\}`).FindString(printed)), &lease); err != nil {
		t.Fatalf("no lease: %v\n%s", err, printed)
	}

	proxy, err := url.Parse(lease.Proxy.URL)
	must(t, err)
	command := fmt.Sprintf("curl -fsS -x %s %s", proxy, w.url)
	if auth := lease.Proxy.Auth; auth != nil {
		command += fmt.Sprintf(" -U %s:%s", auth.Username, auth.Password)
	}

	if got := runInShell(t, sh, command); !strings.Contains(got, "asked by "+cmp.Or(exit, proxy.Hostname())+":") {
		t.Fatalf("through %s the website says %q", proxy, got)
	}

	runInShell(t, sh, `curl -fsS -X DELETE -H "Authorization: Bearer ${TOKEN:-$DISCOVERY_TOKEN}" http://127.0.0.1:8090/v1/leases/`+lease.LeaseID)
}

// runInShell runs a command in the shell and returns its output. It fails the test if the command
// fails.
func runInShell(t *testing.T, sh *shell, command string) string {
	t.Helper()
	lines, err := sh.runFor(t.Context(), command, commandTimeout)
	got := strings.Join(lines, "\n")
	if err != nil {
		t.Fatalf("$ %s\n%s\n%v", command, got, err)
	}
	return got
}

// output runs a program in dir and returns its output. It fails the test if the program fails.
func output(t *testing.T, dir, program string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir, cmd.Stderr = dir, os.Stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v", cmd, err)
	}
	return strings.TrimSpace(string(out))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
