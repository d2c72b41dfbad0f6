//go:build e2e

package walk

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestTheWayOnAHost follows the README from `make build` to a request through a leased process that leaves by the address of the
// default route. The node stands for the host, and the sample is probed through a website on it, as the README says for a host
// without the internet.
func TestTheWayOnAHost(t *testing.T) {
	root := onTheNode(t)
	readme := filepath.Join(root, "README.md")
	start, err := stepsUnder(readme, "Run the operator")
	must(t, err)
	use, err := stepsUnder(readme, "A proxy, from object to request")
	must(t, err)
	built := slices.IndexFunc(start, func(st step) bool { return st.command == "make build" })
	leases := slices.IndexFunc(use, func(st step) bool { return strings.HasSuffix(st.command, "/v1/leases") })
	if built < 0 || leases < 0 {
		t.Fatal("the README does not build the programs, or leases no proxy")
	}
	steps := slices.Concat(start[built+1:], use[:leases+1])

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
	var printed string
	for _, st := range steps {
		if strings.HasPrefix(st.command, "bin/operator ") {
			st.command += " >operator.log 2>&1 &"
		}
		printed = typeIn(t, sh, st.command)
	}
	site.visit(t, sh, printed, site.ip)

	typeIn(t, sh, "kubectl delete -f config/samples/proxy_local.yaml")
	typeIn(t, sh, "kill $! && wait $!")
	typeIn(t, sh, "kubectl delete -k config/crd")
	fmt.Printf("proved: %d commands of README.md, on a host: the operator beside the cluster, a request through a leased process\n", len(steps))
}
