package cli

import (
	"cmp"
	"fmt"
	"io"
	"net/netip"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/logs"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/standalone"
)

const (
	// containerFlag marks the entry point of the all-in-one image, and containedFlag the supervisor that it starts.
	containerFlag = "container"
	containedFlag = "contained"
)

func (a *app) containerInit(dir standalone.Dir) error {
	code, err := standalone.Init(dir, append(a.args, "--"+containedFlag))
	if err != nil || code == 0 {
		return err
	}
	return &exitError{code: code} // The supervisor has printed the reason.
}

// upContained listens on fixed ports of all addresses, because published ports do not reach loopback. Each of them needs credentials.
func (a *app) upContained(cmd *cobra.Command, dir standalone.Dir, o standalone.Options, host *hostFlags) error {
	if err := dir.CheckOwner(); err != nil {
		return err
	}
	o.Listen = cmp.Or(o.Listen, netip.MustParseAddrPort("0.0.0.0:3180"))
	o.APIListen = cmp.Or(o.APIListen, netip.MustParseAddrPort("0.0.0.0:8090"))
	o.ConsoleListen = cmp.Or(o.ConsoleListen, netip.MustParseAddrPort("0.0.0.0:8091"))
	a.name = "epx"
	a.contained = true
	return a.up(cmd, dir, o, host, func(up *standalone.Running) error {
		w := cmd.OutOrStdout()
		if err := a.print(w, up, func() { a.announceContainer(w, up) }); err != nil {
			return err
		}
		// Reading the files keeps a slow log driver from blocking the programs.
		go func() {
			if err := fileLogs(cmd.Context(), dir, nil, logs.Options{Follow: true, Line: logLines(w, true)}); err != nil {
				fmt.Fprintf(a.notes, "The logs are no longer printed: %v.\n", err)
			}
		}()
		return nil
	})
}

// announceContainer prints no password and no link to the console, because a container's output is often collected.
func (a *app) announceContainer(w io.Writer, up *standalone.Running) {
	const epx = "docker exec CONTAINER epx"
	fmt.Fprintf(w, "\nepx is ready. These URLs work on the host if each port is published under its own number.\n")
	fmt.Fprintf(w, "  Gateway   %s (%s url adds the credentials)\n", up.Gateway, epx)
	fmt.Fprintf(w, "  API       %s (%s env prints its token)\n", up.API, epx)
	fmt.Fprintf(w, "  Console   %s (%s console prints a link)\n", up.Console, epx)
	a.announceOpened(w, up)
	fmt.Fprintln(w)
	if up.Site == "" {
		fmt.Fprintf(w, "Next, run:\n  docker exec -i CONTAINER epx import - --source acme <list.txt\n  curl -x \"$(%s url)\" https://example.com/\n\n", epx)
		return
	}
	fmt.Fprintf(w, "This volume is a demo. Next, run:\n  %s create pool first --replicas 3\n  curl --noproxy '' -x \"$(%[1]s url)\" %s/\n\n", epx, up.Site)
}
