//go:build linux

package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"

	"github.com/egress-proxies/egress-proxies-operator/hack/cluster/control"
	"github.com/egress-proxies/egress-proxies-operator/hack/hypervisor/host"
	"github.com/egress-proxies/egress-proxies-operator/hack/isolation"
)

// askControl is the main function of kvm-control, the name under which a shell in the sandbox runs
// this program.
func askControl(args []string) int {
	socket := os.Getenv(host.EnvControl)
	if len(args) != 2 || socket == "" {
		fmt.Fprintln(os.Stderr, "usage, inside of hack/hypervisor: "+host.ControlProgram+" stop|kill|start|pause|resume COMPONENT")
		return isolation.Misuse
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := control.At(socket).Ask(ctx, args[0], args[1]); err != nil {
		fmt.Fprintln(os.Stderr, "hypervisor:", err)
		return 1
	}
	return 0
}
