package pool

import (
	"context"
	"errors"
	"fmt"
	"net"
	"syscall"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

const (
	// unusedLoopback is in no generated pool, so only a program that listens on all addresses has a
	// port of it.
	unusedLoopback = "127.80.255.254"
	portsTried     = 50
)

// avoidTakenPort gives a pool on this host another port if a program such as Squid has the default
// port on all addresses.
func (o *CreateOptions) avoidTakenPort(ctx context.Context, spec *v1alpha1.ProxyTemplateSpec) {
	if spec.Port != nil || !isTaken(ctx, v1alpha1.DefaultPort) {
		return
	}

	for port := v1alpha1.DefaultPort + 1; port < v1alpha1.DefaultPort+portsTried; port++ {
		if !isTaken(ctx, port) {
			fmt.Fprintf(o.Notes, "Another program has port %d, so the proxies listen on port %d.\n",
				v1alpha1.DefaultPort, port)
			spec.Port = &port
			return
		}
	}
}

func isTaken(ctx context.Context, port int32) bool {
	l, err := (&net.ListenConfig{}).Listen(ctx, "tcp", fmt.Sprintf("%s:%d", unusedLoopback, port))
	if err == nil {
		_ = l.Close() // It has accepted nothing.
	}
	return errors.Is(err, syscall.EADDRINUSE)
}
