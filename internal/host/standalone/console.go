package standalone

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/clientcmd"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/console"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// ConsoleLink returns a new link that opens the console once.
func (r *Running) ConsoleLink() string { return console.Link(r.Console, r.consoleKey) }

// consoleKey signs the console's links. It is not the API's token, because crawlers have that and
// the console can change Kubernetes objects.
func (s state) consoleKey() []byte { return []byte(s.KubeToken) }

// kubeClient connects to the API server of epx up.
func (s *supervisor) kubeClient() (kube.Client, error) {
	config, err := clientcmd.BuildConfigFromFlags("", s.dir.Kubeconfig())
	if err != nil {
		return nil, err
	}

	config.QPS = -1
	config.Timeout = time.Minute
	scheme := runtime.NewScheme()
	if err := errors.Join(corev1.AddToScheme(scheme), v1alpha1.AddToScheme(scheme)); err != nil {
		return nil, err
	}
	return kube.New(config, kube.Options{Scheme: scheme})
}

// startConsole serves the console until ctx ends.
// objects is nil without Kubernetes.
func (s *supervisor) startConsole(ctx context.Context, objects kube.Client, api *client.Client) error {
	o := console.Options{
		Key:       s.state.consoleKey(),
		Kube:      objects,
		API:       api,
		Attention: s.Attention,
		EventLogs: s.dir.EventLogs(),
	}
	if s.command == ServeCommand {
		o.Advice = s.dir.Advice()
	}

	c, err := console.New(o)
	if err != nil {
		return err
	}

	l, err := s.listenForConsole(ctx)
	if err != nil {
		return fmt.Errorf("starting the console: %w; choose another address with --console-listen", err)
	}

	s.running.consoleKey = o.Key
	go func() {
		if err := c.Serve(ctx, l); err != nil {
			fmt.Fprintln(s.Notes, "The console has stopped:", err)
		}
	}()
	return nil
}

// listenForConsole listens at ConsoleListen, or else on the loopback port of earlier starts. Unlike the
// gateway, the console moves if that port is taken, because its links are made when they are needed.
func (s *supervisor) listenForConsole(ctx context.Context) (net.Listener, error) {
	listen := cmp.Or(s.ConsoleListen, netip.MustParseAddrPort(loopback(s.state.ConsolePort)))
	l, err := (&net.ListenConfig{}).Listen(ctx, "tcp", listen.String())
	if err != nil && !s.ConsoleListen.IsValid() {
		l, err = (&net.ListenConfig{}).Listen(ctx, "tcp", loopback(0))
	}
	if err != nil {
		return nil, err
	}

	bound := boundAt(listen, l)
	s.running.Console = urlOf(bound)
	if port := int(bound.Port()); !s.ConsoleListen.IsValid() && port != s.state.ConsolePort {
		s.state.ConsolePort = port
		_ = writeJSON(s.dir.path(stateFile), s.state) // A full disk only makes the next start choose again.
	}
	return l, nil
}
