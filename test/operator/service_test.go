package operator

import (
	"context"
	"fmt"
	"net"
	"sync"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/internal/operator/leaderlabel"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

// service emulates the Service in the manifests. It forwards each new connection to the Pod with
// the leader label, and rejects the connection if there is no such Pod.
type service struct {
	*world
	// front is not a process. It holds only the Service's address, for sending requests.
	front *operatorProcess
	pods  int
	// apis has the address of each Pod's API, by the Pod's name.
	apis sync.Map
}

func newService(w *world) *service {
	s := &service{world: w}
	front := servers.TCP(w.T, func(c net.Conn) { servers.Relay(c, s.leader(), nil) })
	s.front = &operatorProcess{api: front.Addr().String()}
	return s
}

// replica starts one more operator with a Pod of its own, and returns once it responds.
func (s *service) replica(start func(args ...string) *operatorProcess, args ...string) *operatorProcess {
	s.Helper()
	s.pods++
	pod := fmt.Sprint("operator-", s.pods)
	s.createPod(pod, "")
	p := start(append(args, "--leader-elect", "--leader-election-namespace", s.ns, "--pod-name", pod, "--pod-namespace", s.ns)...)
	s.apis.Store(pod, p.api)
	eventually.True(s.T, pod+" serves", func() bool { return p.status("/v1/proxies") != 0 })
	return p
}

// leader returns the address of the Pod that the Service selects, or "" if there is none.
func (s *service) leader() string {
	var list corev1.PodList
	if err := s.c.List(context.Background(), &list, client.InNamespace(s.ns), client.HasLabels{leaderlabel.Label}); err != nil || len(list.Items) != 1 {
		return ""
	}
	address, _ := s.apis.Load(list.Items[0].Name)
	return fmt.Sprint(address)
}
