//go:build e2e

package walk

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// TestTheWayOnAHost follows install.md from `make build` to a request through a leased proxy process,
// which uses the address of the default route. The node acts as the host. The sample proxy is probed
// through a website on the node, as the page describes for a host without internet access.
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
	// The programs are not built into the repository's bin, because other tests run the programs
	// there at the same time.
	output(t, root, "go", "build", "-o", filepath.Join(dir, "bin")+"/", "./cmd/operator", "./cmd/egress-proxy")
	sh := newShell(t, dir, append(installerEnvironment(t, root), "HOME="+t.TempDir()))
	t.Cleanup(func() {
		if log, err := os.ReadFile(filepath.Join(dir, "operator.log")); err == nil && t.Failed() {
			t.Logf("the operator's log:\n%s", log)
		}
	})

	site.follow(t, sh, steps, site.ip)
	runInShell(t, sh, "kubectl delete -k config/crd")
	fmt.Printf("proved: %d commands of docs/getting-started/install.md, on a host: the operator beside the cluster, a request through a leased process, removed\n", len(steps))
}
