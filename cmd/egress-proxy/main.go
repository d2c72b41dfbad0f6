// Command egress-proxy is one forward proxy with one listen and one exit
// address: what the local provider runs as an instance, and what people may run
// by hand.
//
// It ends with 0 after an orderly stop (SIGTERM, SIGINT), 1 when it could not
// work, 2 for wrong usage, and 3 when its state file cannot be held at the start
// or is gone later: a proxy without a record must not live on.
package main

import (
	"os"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/egressproxy"
)

func main() { os.Exit(egressproxy.Run(os.Args[1:], os.Stdout, os.Stderr)) }
