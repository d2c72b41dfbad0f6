//go:build e2e

package walk

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// TestTheWayOnAHost follows install.md from `make build` to a request through a leased process that leaves by the address of the
// default route. The node stands for the host, and the sample is probed through a website on it, as the page says for a host
// without the internet.
func TestTheWayOnAHost(t *testing.T) {
	root := onTheNode(t)
	steps, err := stepsUnder(filepath.Join(root, "docs/getting-started/install.md"), "On a host")
	must(t, err)
	built := slices.IndexFunc(steps, func(st step) bool { return st.command == "make build" })
	if built < 0 {
		t.Fatal("the page does not build the programs")
	}
	steps = steps[built+1:]

	site := newWebsite(t, os.Getenv("E2E_NODE_IP"))
	dir := site.clone(t, root)
	// Not into the repository's bin, whose programs other tests run meanwhile.
	output(t, root, "go", "build", "-o", filepath.Join(dir, "bin")+"/", "./cmd/operator", "./cmd/egress-proxy")
	sh := newShell(t, dir, append(installerEnvironment(t, root), "HOME="+t.TempDir()))
	t.Cleanup(func() {
		if log, err := os.ReadFile(filepath.Join(dir, "operator.log")); err == nil && t.Failed() {
			t.Logf("the operator's log:\n%s", log)
		}
	})
	site.follow(t, sh, steps, site.ip)
	typeIn(t, sh, "kubectl delete -k config/crd")
	fmt.Printf("proved: %d commands of docs/getting-started/install.md, on a host: the operator beside the cluster, a request through a leased process, removed\n", len(steps))
}
