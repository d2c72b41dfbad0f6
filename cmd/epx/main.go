// Command epx runs egress proxies without a cluster, and manages and inspects them with or without one.
package main

import (
	"os"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli"
)

func main() { os.Exit(cli.Run(os.Args, os.Stdin, os.Stdout, os.Stderr)) }
