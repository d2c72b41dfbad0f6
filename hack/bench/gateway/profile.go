package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime/pprof"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/egressgateway"
)

var profiles = flag.String("profile", "", "write a CPU profile of each gateway in the rows of -inspected and -mirrored into this `directory`, which distorts the figures")

// profiledRole is the first argument with which this program runs as a gateway, because
// egress-gateway cannot profile itself.
const profiledRole = "profiled-gateway"

// startProfiledGateway starts an inspecting gateway. With -profile, it writes ROW-NAME.pprof when
// the step ends.
func (s step) startProfiledGateway(ctx context.Context, name, row string) (*program, error) {
	if *profiles == "" {
		return s.startInspectingGatewayAs(ctx, name, s.File("egress-gateway"))
	}

	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(*profiles, 0o750); err != nil {
		return nil, err
	}

	p, err := s.startInspectingGatewayAs(ctx, name, self, profiledRole, filepath.Join(*profiles, row+"-"+name+".pprof"))
	if err == nil {
		s.sandbox.OnClose(p.Stop)
	}
	return p, err
}

// runProfiledGateway returns the exit code.
func runProfiledGateway(file string, args []string) int {
	out, err := os.Create(file)
	if err == nil {
		err = pprof.StartCPUProfile(out)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		return 1
	}

	defer pprof.StopCPUProfile()
	return egressgateway.Run(args, os.Stdout, os.Stderr)
}
