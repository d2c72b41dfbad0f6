// Command egress-gateway is one HTTP and SOCKS5 proxy address in front of all proxies of an operator.
package main

import (
	"os"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/egressgateway"
)

func main() { os.Exit(egressgateway.Run(os.Args[1:], os.Stdout, os.Stderr)) }
