// Package cluster reaches the operator and the gateway of a Kubernetes cluster from outside, by
// port-forward.
package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/portforward"
	"k8s.io/client-go/transport/spdy"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// labelLeader is on the Pod of the operator that leads.
const labelLeader = v1alpha1.Group + "/leader"

// Tunnel leads to a named port of one of the Pods that match a selector. It moves to another Pod
// when that one goes away.
type Tunnel struct {
	config              *rest.Config
	core                typedcorev1.CoreV1Interface
	namespace, selector string
	what, port          string

	mu sync.Mutex
	// address is the local end of the port-forward, which works until ended is closed.
	address     string
	stop, ended chan struct{}
}

// Operator is the API of the leading operator.
type Operator struct {
	*Tunnel
	// TLS says that the API speaks HTTPS.
	TLS bool

	token *corev1.SecretKeySelector
	// gateways are the tunnels that Gateway has returned. The mutex of the Tunnel guards them.
	gateways []*Tunnel
}

// Close ends the port-forwards to the operator and to its gateways.
func (o *Operator) Close() {
	o.Tunnel.Close()
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, tunnel := range o.gateways {
		tunnel.Close()
	}
}

// FindOperator looks only in namespace: anybody who may create Pods elsewhere could label one as
// the leader, and get the token.
func FindOperator(ctx context.Context, config *rest.Config, namespace string) (*Operator, error) {
	core, err := typedcorev1.NewForConfig(config)
	if err != nil {
		return nil, err
	}

	o := &Operator{Tunnel: &Tunnel{
		config:    config,
		core:      core,
		namespace: namespace,
		selector:  labelLeader,
		what:      "leading operator",
		port:      "discovery",
	}}
	_, container, _, err := o.find(ctx)
	if err != nil {
		return nil, err
	}

	o.TLS = slices.ContainsFunc(container.Args, func(arg string) bool {
		return strings.HasPrefix(arg, "--discovery-tls-cert-file")
	})
	for _, v := range container.Env {
		if v.Name == "DISCOVERY_TOKEN" && v.ValueFrom != nil {
			o.token = v.ValueFrom.SecretKeyRef
		}
	}
	return o, nil
}

// Token reads the operator's DISCOVERY_TOKEN from its Secret. It is empty if the operator has none.
func (o *Operator) Token(ctx context.Context) (string, error) {
	if o.token == nil {
		return "", nil
	}
	secret, err := o.core.Secrets(o.namespace).Get(ctx, o.token.Name, metav1.GetOptions{})
	if err != nil {
		return "", fmt.Errorf("reading the API token: %w; set DISCOVERY_TOKEN to a token of your own", err)
	}
	return strings.TrimSpace(string(secret.Data[o.token.Key])), nil
}

// ServiceOf returns the name and namespace in a host name of the form NAME.NAMESPACE.svc, which
// resolves only inside a cluster.
func ServiceOf(host string) (name, namespace string, ok bool) {
	parts := strings.Split(host, ".")
	if len(parts) < 3 || parts[2] != "svc" {
		return "", "", false
	}
	return parts[0], parts[1], true
}

// Gateway returns a tunnel to a Pod of the gateway's Service.
func (o *Operator) Gateway(ctx context.Context, name, namespace string) (*Tunnel, error) {
	service, err := o.core.Services(namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return nil, fmt.Errorf("finding the gateway: %w", err)
	}

	selector := labels.SelectorFromSet(service.Spec.Selector).String()
	tunnel := &Tunnel{
		config:    o.config,
		core:      o.core,
		namespace: namespace,
		selector:  selector,
		what:      "gateway",
		port:      "proxy",
	}

	o.mu.Lock()
	defer o.mu.Unlock()
	o.gateways = append(o.gateways, tunnel)
	return tunnel, nil
}

func (t *Tunnel) find(ctx context.Context) (*corev1.Pod, *corev1.Container, int32, error) {
	pods, err := t.core.Pods(t.namespace).List(ctx, metav1.ListOptions{LabelSelector: t.selector})
	if err != nil {
		return nil, nil, 0, fmt.Errorf("looking for the %s: %w", t.what, err)
	}

	for _, pod := range pods.Items {
		ready := slices.ContainsFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool {
			return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
		})
		for _, c := range pod.Spec.Containers {
			for _, p := range c.Ports {
				if p.Name == t.port && ready && pod.DeletionTimestamp == nil {
					return &pod, &c, p.ContainerPort, nil
				}
			}
		}
	}
	return nil, nil, 0, fmt.Errorf("the namespace %s has no ready Pod of a %s", t.namespace, t.what)
}

// Dial opens a connection to the Pod.
func (t *Tunnel) Dial(ctx context.Context) (net.Conn, error) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.ended != nil {
		select {
		case <-t.ended:
			t.address = ""
		default:
		}
	}

	if t.address == "" {
		if err := t.open(ctx); err != nil {
			return nil, err
		}
	}
	return (&net.Dialer{}).DialContext(ctx, "tcp", t.address)
}

// open starts a port-forward. t.mu is held.
func (t *Tunnel) open(ctx context.Context) error {
	pod, _, port, err := t.find(ctx)
	if err != nil {
		return err
	}

	url := t.core.RESTClient().Post().Namespace(pod.Namespace).Resource("pods").Name(pod.Name).SubResource("portforward").URL()
	transport, upgrader, err := spdy.RoundTripperFor(t.config)
	if err != nil {
		return err
	}

	websocket, err := portforward.NewSPDYOverWebsocketDialer(url, t.config)
	if err != nil {
		return err
	}

	// Proxies in front of an API server often pass only one of the two protocols.
	dialer := portforward.NewFallbackDialer(websocket,
		spdy.NewDialer(upgrader, &http.Client{Transport: transport}, http.MethodPost, url),
		func(error) bool { return true })
	ready, stop, ended := make(chan struct{}), make(chan struct{}), make(chan struct{})
	forwarder, err := portforward.NewOnAddresses(dialer, []string{"127.0.0.1"},
		[]string{fmt.Sprintf("0:%d", port)}, stop, ready, io.Discard, io.Discard)
	if err != nil {
		return err
	}

	var failure error
	go func() {
		defer close(ended)
		failure = forwarder.ForwardPorts()
	}()

	select {
	case <-ctx.Done():
		close(stop)
		return ctx.Err()
	case <-ended:
		return fmt.Errorf("forwarding a port of the Pod %s/%s: %w", pod.Namespace, pod.Name, failure)
	case <-ready:
	}

	ports, err := forwarder.GetPorts()
	if err != nil || len(ports) == 0 {
		close(stop)
		return errors.Join(errors.New("the port-forward has no local port"), err)
	}
	t.address, t.stop, t.ended = net.JoinHostPort("127.0.0.1", strconv.Itoa(int(ports[0].Local))), stop, ended
	return nil
}

// Close ends the port-forward.
func (t *Tunnel) Close() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.address != "" {
		close(t.stop)
		t.address = ""
	}
}
