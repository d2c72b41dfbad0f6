//go:build linux

package main

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"
)

func logsOfAStoppedUp(u *user) {
	var env map[string]string
	u.decode(&env, "env")
	u.epx("down")
	os.WriteFile(filepath.Join(u.dir, "logs/egress-gateway.log"), []byte("first\nlast\x1b[2J\n"), 0o600)
	u.expect(0, "[operator] ", "logs")
	u.expect(0, "[gateway] first\n", "logs")

	for _, user := range []*user{u, u.in(u.t, "KUBECONFIG="+env["KUBECONFIG"], "EGRESS_API="+env["EGRESS_API"])} {
		if got := user.epx("logs", "egress-gateway", "--tail=1"); got != "last [2J" {
			u.t.Errorf("got %q", got)
		}
	}
	u.expect(4, "has no log of operator, gateway or events", "logs", "--data-dir", u.t.TempDir())
}

// kubelet serves logs whose streams end at once, as they do when a container exits. Each has one
// line more than the one before.
type kubelet struct {
	mu    sync.Mutex
	reads map[string]int
}

func (k *kubelet) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.reads[r.URL.Path]++
	for i := range k.reads[r.URL.Path] {
		fmt.Fprintf(w, "2030-01-02T03:04:05.%09dZ line %d of %s\n", i+1, i+1, filepath.Base(r.URL.Path))
	}
}

// logsOfPods uses the API server of epx up as a cluster.
func logsOfPods(u *user) {
	server := httptest.NewTLSServer(&kubelet{reads: map[string]int{}})
	defer server.Close()
	ctx, core := u.t.Context(), typedcorev1.NewForConfigOrDie(u.kubeConfig())
	node := &corev1.Node{Name: "node"}
	node.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: "127.0.0.1"}}
	node.Status.DaemonEndpoints.KubeletEndpoint.Port = int32(server.Listener.Addr().(*net.TCPAddr).Port)
	if _, err := core.Nodes().Create(ctx, node, metav1.CreateOptions{}); err != nil {
		u.t.Fatal(err)
	}
	if _, err := core.ServiceAccounts("default").Create(ctx,
		&corev1.ServiceAccount{Name: "default"},
		metav1.CreateOptions{}); err != nil {
		u.t.Fatal(err)
	}
	createPod := func(name, program string) {
		pod := &corev1.Pod{
			Name: name, Labels: map[string]string{"app.kubernetes.io/name": "egress-proxies-" + program},
			Spec: corev1.PodSpec{
				NodeName:   node.Name,
				Containers: []corev1.Container{{Name: "sidecar", Image: "none"}, {Name: program, Image: "none"}},
			},
		}
		if _, err := core.Pods("default").Create(ctx, pod, metav1.CreateOptions{}); err != nil {
			u.t.Fatal(err)
		}
	}
	logs := []string{"logs", "--kubeconfig=" + filepath.Join(u.dir, "kubeconfig"), "--operator-namespace=default"}
	u.expect(4, "has no operator or gateway Pod", logs...)
	createPod("a", "operator")
	createPod("b", "gateway")
	createPod("c", "other")
	if got := u.epx(logs...); got != "[a] line 1 of operator\n[b] line 1 of gateway" {
		u.t.Errorf("got %q", got)
	}

	following := u.follow(append(logs, "gateway")...)
	following.await("[b] line 2 ")
	createPod("d", "gateway")
	following.await("[b] line 3 ", "[d] line 1 ")
	if got := following.interrupt(); strings.Count(got, "[b] line 2 ") != 1 || strings.Contains(got, "operator") {
		u.t.Errorf("got\n%s", got)
	}
}
