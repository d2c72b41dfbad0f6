// Command operator runs the egress proxies operator: it reconciles Proxy objects, probes proxies
// and leases them.
//
// It ends with 0 after SIGTERM or SIGINT, 1 when it could not work (a lost election included), 2
// for wrong usage.
package main

import (
	"os"

	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/egress-proxies/egress-proxies-operator/internal/operator"
)

func main() {
	os.Exit(operator.Run(ctrl.SetupSignalHandler(), os.Args[1:], os.LookupEnv, os.Stdout, os.Stderr))
}
