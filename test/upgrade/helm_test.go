//go:build e2e

package upgrade

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane"
	"github.com/egress-proxies/egress-proxies-operator/test/admin"
)

// valuesFile is the values file from the release's installation guide, with this cluster's images
// and addresses, and with shorter intervals.
const valuesFile = `image:
  repository: egress-proxies-operator
  tag: %s
providers:
  kubernetes:
    enabled: true
    namespaces: [egress-proxies-pods]
    createNamespaces: true
  entries:
  - name: pods
    type: kubernetes
    kubernetes:
      namespace: egress-proxies-pods
      image: %s
      allowDestinations: [%[3]s/32]
      allowClients: [%[3]s/32, %[4]s]
      machineTypes:
        small: {requests: {cpu: 50m, memory: 64Mi}, limits: {memory: 128Mi}}
flags: {drift-poll: 1s, deletion-poll: 1s, gc-interval: 10s, gc-min-age: 1m}
`

// install has the commands of the release's installation guide. The last ones let the test read the
// metrics.
const install = `kubectl create namespace egress-proxies-system
kubectl label namespace egress-proxies-system pod-security.kubernetes.io/enforce=restricted
helm upgrade --install egress-proxies-crds charts/egress-proxies-crds --namespace egress-proxies-system
helm upgrade --install egress-proxies-operator charts/egress-proxies-operator --namespace egress-proxies-system --values values.yaml
kubectl -n egress-proxies-system rollout status deployment/egress-proxies-operator --timeout=2m
kubectl -n egress-proxies-system create serviceaccount scraper
kubectl create clusterrole upgrade-scraper --verb=get --non-resource-url=/metrics
kubectl create clusterrolebinding upgrade-scraper --clusterrole=upgrade-scraper --serviceaccount=egress-proxies-system:scraper`

// uninstall leaves the cluster empty for the next suite.
const uninstall = `kubectl delete proxies --all --timeout=3m
helm uninstall egress-proxies-operator egress-proxies-crds --namespace egress-proxies-system --ignore-not-found
kubectl delete --ignore-not-found --timeout=3m secret/login secret/squid clusterrole/upgrade-scraper clusterrolebinding/upgrade-scraper \
  namespace/egress-proxies-system namespace/egress-proxies-pods crd/{proxypools,proxies,sites,budgets,providerhealths}.crawl.example.com`

const (
	inSystem     = "kubectl -n egress-proxies-system "
	operatorPods = " -l app.kubernetes.io/name=egress-proxies-operator"
)

func TestUpgrade_WithHelm(t *testing.T) {
	released, node := os.Getenv("E2E_RELEASED"), os.Getenv("E2E_NODE_IP")
	if released == "" || node == "" {
		t.Skip("runs in the temporary cluster of make e2e-kubernetes, where it can reach Services")
	}

	root := admin.NewShell(t).WithHelm().WithKubectl(os.Getenv("KUBECONFIG"))
	sh := root.In(t.TempDir())
	checkOut := func(tree, tag string) {
		sh.Run(`ln -sfn "$1/charts" charts`, tree)
		write(t, filepath.Join(sh.Dir, "values.yaml"), fmt.Sprintf(valuesFile, tag, os.Getenv("E2E_SQUID_IMAGE"), node, os.Getenv("E2E_POD_CIDR")))
	}

	checkOut(released, "released")
	t.Cleanup(func() { cleanUp(sh) })
	sh.Run(install)

	site := startSite(t, node)
	const pod = "provider: pods, placement: {machineType: small}"
	proxies := createProxies(sh, site, map[string]string{"pod": pod + ", maxConcurrentLeases: 20", "pod-auth": pod + withLogin})
	awaitProviders(sh, "pods")
	// The crawler uses the Service, so it sees the handover as a crawler in the cluster does.
	api := "http://" + sh.Run(inSystem+"get service egress-proxies-discovery -o 'jsonpath={.spec.clusterIP}:{.spec.ports[0].port}'")
	token := sh.Run(inSystem + "get secret egress-proxies-discovery -o go-template='{{.data.token | base64decode}}'")

	crawler := startLeasing(t, filepath.Join(released, "crawler"), api, token, site, proxies)
	inPods := []string{"pods,secrets", "--namespace=egress-proxies-pods"}
	objects, instances := sh.Get(kinds), sh.Get(inPods...)
	oldPod := sh.Run(inSystem + "get pods -o name" + operatorPods)

	guide := codeBlocks(root, "docs/operations/upgrade-backup.md", "## Upgrade")
	printID, verify := guide[0], guide[1]
	id := installationID(t, sh.Run(printID))
	_, tag, _ := strings.Cut(os.Getenv("E2E_OPERATOR_IMAGE"), ":")
	checkOut(root.Dir, tag)

	sh.Run(codeBlocks(root, "docs/getting-started/install.md", "### Upgrade")[0])
	sh.Run(inSystem+`wait --for=delete "$1" --timeout=2m`, oldPod)

	reconcileAll(sh)
	t.Log(sh.Run(verify))
	leader := strings.Fields(sh.Run(inSystem + "get pods -l crawl.example.com/leader -o 'jsonpath={.items[*].status.podIP} {.items[*].spec.containers[0].image}'"))
	if len(leader) != 2 || leader[1] != os.Getenv("E2E_OPERATOR_IMAGE") {
		t.Fatalf("the leaders are %v, want one with the new image", leader)
	}
	scraper := sh.Run(inSystem + "create token scraper")
	metrics{"https://" + net.JoinHostPort(leader[0], "8443") + "/metrics", scraper}.leavesInstancesAlone(t, map[string]int{"pods": len(proxies)})
	if after := installationID(t, sh.Run(printID)); after != id {
		t.Errorf("the installation ID was %s and is now %s", id, after)
	}

	crawler.finish(1) // There is no lease store.
	objects.KeptIn(t, sh.Get(kinds))
	instances.KeptIn(t, sh.Get(inPods...))
	if !t.Failed() {
		fmt.Printf("proved: helm upgrade from the release keeps its %d proxy Pods, and the release's client loses no page\n", len(proxies))
	}
}

// codeBlocks returns the scripts in the first section of a page that has this heading.
func codeBlocks(root admin.Shell, page, heading string) (scripts []string) {
	root.T.Helper()
	_, section, _ := strings.Cut(root.Run(`cat "$1"`, page), "\n"+heading+"\n")
	section, _, _ = strings.Cut(section, "\n"+strings.Fields(heading)[0]+" ")
	for _, block := range regexp.MustCompile("(?s)```(?:sh|console)(\n.*?)```").FindAllStringSubmatch(section, -1) {
		scripts = append(scripts, strings.ReplaceAll(block[1], "\n$ ", "\n"))
	}
	if len(scripts) == 0 {
		root.T.Fatalf("%s has no commands under %q", page, heading)
	}
	return scripts
}

func cleanUp(sh admin.Shell) {
	if sh.T.Failed() {
		sh.T.Log(sh.Run("kubectl get pods,proxies -A -o wide || true; " + inSystem + "logs --tail=100" + operatorPods + " || true"))
	}
	config, err := clientcmd.BuildConfigFromFlags("", os.Getenv("KUBECONFIG"))
	must(sh.T, err)
	c, err := client.New(config, client.Options{})
	must(sh.T, err)
	defer controlplane.HurryDefinitions(context.Background(), c)()
	sh.Run(uninstall)
}
