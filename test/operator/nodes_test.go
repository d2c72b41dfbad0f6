package operator

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// nodes is a world with the kubernetes provider "pods". It stands in for the scheduler and the
// kubelets: each Pod gets a loopback address and a container.
type nodes struct {
	*world
	// podNamespace holds the Pods.
	podNamespace string
	subnet       int
	// run starts the container of a Pod at an address. By default that is a server that passes probes.
	run func(pod *corev1.Pod, address string) (container, error)

	mu sync.Mutex
	// target is the node that gets new Pods. They stay pending while it is empty.
	target     string
	started    int
	containers map[types.UID]container
}

// container is what runs in a Pod.
type container struct {
	stop func()
	// refresh, if set, updates the mounted files after a change of the Pod.
	refresh func() error
}

// newNodes puts the Pods into a namespace of their own, as the installation guide does.
func (w *world) newNodes(subnet int) *nodes {
	n := &nodes{
		world: w, podNamespace: newNamespace(w.T, w.c), subnet: subnet, run: passProbes,
		target: w.named("a"), containers: map[types.UID]container{},
	}
	w.publish(providersOf(fmt.Sprintf("- name: %s\n  type: kubernetes\n  kubernetes: {namespace: %s, allowDestinations: [127.0.0.0/8]}\n",
		w.named("pods"), n.podNamespace)))
	fatal(w.T, w.c.Create(w.Context(), w.credentials("crawler", "first-password")))

	events, err := w.c.Watch(w.Context(), &corev1.PodList{}, client.InNamespace(n.podNamespace),
		&client.ListOptions{Raw: &metav1.ListOptions{ResourceVersion: "0"}})
	fatal(w.T, err)
	var kubelet sync.WaitGroup
	kubelet.Go(func() {
		for e := range events.ResultChan() {
			pod, ok := e.Object.(*corev1.Pod)
			if !ok || e.Type == watch.Deleted {
				continue
			}
			if err := n.sync(w.Context(), pod); client.IgnoreNotFound(err) != nil && !apierrors.IsConflict(err) && w.Context().Err() == nil {
				w.Errorf("running the Pod %s: %v", pod.Name, err)
			}
		}
	})

	w.Cleanup(func() {
		events.Stop()
		kubelet.Wait()
		for _, c := range n.containers {
			c.stop()
		}
	})
	return n
}

func passProbes(_ *corev1.Pod, address string) (container, error) {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return container{}, err
	}
	s := &http.Server{Handler: http.HandlerFunc(noContent)}
	go s.Serve(l)
	return container{stop: func() { s.Close() }}, nil
}

// sync takes a Pod one step further.
func (n *nodes) sync(ctx context.Context, pod *corev1.Pod) error {
	n.mu.Lock()
	defer n.mu.Unlock()

	c, running := n.containers[pod.UID]
	switch {
	case pod.DeletionTimestamp != nil:
		if running {
			c.stop()
			delete(n.containers, pod.UID)
		}
		return n.c.Delete(ctx, pod, client.GracePeriodSeconds(0), client.Preconditions{UID: &pod.UID})
	case running && c.refresh != nil:
		return c.refresh()
	case running, n.target == "":
		return nil
	case pod.Spec.NodeName == "":
		return n.c.SubResource("binding").Create(ctx, pod, &corev1.Binding{
			Name: pod.Name, UID: pod.UID, Target: corev1.ObjectReference{Kind: "Node", Name: n.target},
		})
	}

	n.started++
	ip := fmt.Sprintf("127.0.%d.%d", n.subnet, n.started)
	c, err := n.run(pod, fmt.Sprint(ip, ":", n.port))
	if err != nil {
		return err
	}
	n.containers[pod.UID] = c
	return n.c.Status().Patch(ctx, pod, mergePatch(fmt.Sprintf(
		`{"status":{"phase":"Running","podIP":%[1]q,"podIPs":[{"ip":%[1]q}],"conditions":[{"type":"Ready","status":"True"}]}}`, ip)))
}

// scheduleOn chooses the node for the next Pods.
func (n *nodes) scheduleOn(node string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.target = node
}

// inPod returns the spec of a Proxy with a password that runs in a Pod.
func (n *nodes) inPod() v1alpha1.ProxySpec {
	spec := v1alpha1.ProxySpec{Mode: v1alpha1.ModeManaged, Provider: n.named("pods"), Port: new(int32(n.port))}
	authenticated(&spec)
	return spec
}

func (n *nodes) pods() []corev1.Pod {
	n.Helper()
	var list corev1.PodList
	fatal(n.T, n.c.List(n.Context(), &list, client.InNamespace(n.podNamespace)))
	return list.Items
}

// afterALoss allows for the time in which the operator cannot yet be sure that a new Pod is gone.
const afterALoss = eventually.Within(3 * time.Minute)
