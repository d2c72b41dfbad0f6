package standalone

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/clientcmd"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/console"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// ConsoleLink returns a new link that opens the console once.
func (r *Running) ConsoleLink() string { return console.Link(r.Console, r.consoleKey) }

// consoleKey signs the console's links. It is not the API's token, because crawlers have that and the console can change Kubernetes objects.
func (s state) consoleKey() []byte { return []byte(s.KubeToken) }

// startConsole serves the console at ConsoleListen or on a free loopback port until ctx ends.
func (s *supervisor) startConsole(ctx context.Context) error {
	config, err := clientcmd.BuildConfigFromFlags("", s.dir.Kubeconfig())
	if err != nil {
		return err
	}
	config.QPS = -1
	o, scheme := console.Options{Key: s.state.consoleKey()}, runtime.NewScheme()
	if err := errors.Join(corev1.AddToScheme(scheme), v1alpha1.AddToScheme(scheme)); err != nil {
		return err
	}
	if o.Kube, err = kube.New(config, kube.Options{Scheme: scheme}); err != nil {
		return err
	}
	if o.API, err = client.New(client.Options{BaseURL: s.running.API, Token: s.running.Token}); err != nil {
		return err
	}
	c, err := console.New(o)
	if err != nil {
		return err
	}
	listen := cmp.Or(s.ConsoleListen, netip.MustParseAddrPort(loopback(0)))
	l, err := (&net.ListenConfig{}).Listen(ctx, "tcp", listen.String())
	if err != nil {
		return fmt.Errorf("starting the console: %w; choose another address with --console-listen", err)
	}
	bound, _ := netip.ParseAddrPort(l.Addr().String())
	s.running.Console, s.running.consoleKey = urlOf(netip.AddrPortFrom(listen.Addr(), bound.Port())), o.Key
	go func() {
		if err := c.Serve(ctx, l); err != nil {
			fmt.Fprintln(s.Notes, "The console has stopped:", err)
		}
	}()
	return nil
}
