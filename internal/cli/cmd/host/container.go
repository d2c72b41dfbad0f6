package host

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/netip"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/logs"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/standalone"
)

const (
	// containerFlag marks the entry point of the all-in-one image, and containedFlag the supervisor
	// that it starts.
	containerFlag = "container"
	containedFlag = "contained"
)

func (o *UpOptions) containerInit(dir standalone.Dir) error {
	code, err := standalone.Init(dir, append(o.Program.Args, "--"+containedFlag))
	if err != nil || code == 0 {
		return err
	}
	return exit.Silent(code) // The supervisor has printed the reason.
}

// upContained listens on fixed ports of all addresses, because published ports do not reach
// loopback. Each of them needs credentials.
func (o *UpOptions) upContained(ctx context.Context, dir standalone.Dir) error {
	if err := dir.CheckOwner(); err != nil {
		return err
	}

	o.settings.Listen = cmp.Or(o.settings.Listen, netip.MustParseAddrPort("0.0.0.0:3180"))
	o.settings.APIListen = cmp.Or(o.settings.APIListen, netip.MustParseAddrPort("0.0.0.0:8090"))
	o.settings.ConsoleListen = cmp.Or(o.settings.ConsoleListen, netip.MustParseAddrPort("0.0.0.0:8091"))
	o.Factory = o.With(o.Installation.WithProgramName("epx"))
	s := o.service(dir)
	s.events = io.Discard // They are printed with the logs.
	s.greet = func(up *standalone.Running, _ string) error {
		w := o.Out
		if err := o.Print(up, func() { o.announceContainer(w, up) }); err != nil {
			return err
		}

		// Reading the files keeps a slow log driver from blocking the programs.
		go func() {
			files := logs.FilesIn(dir.Logs(), "operator", "gateway", standalone.EventsLog)
			if err := logs.ReadFiles(ctx, files, logs.Options{
				Follow: true,
				Line:   logs.LinePrinter(w, true),
			}); err != nil {
				fmt.Fprintf(o.Notes, "The logs are no longer printed: %v.\n", err)
			}
		}()
		return nil
	}
	return o.start(ctx, dir, s)
}

// announceContainer prints no password and no link to the console, because a container's output is
// often collected.
func (o *UpOptions) announceContainer(w io.Writer, up *standalone.Running) {
	const epx = "docker exec CONTAINER epx"
	fmt.Fprintf(w, "\nepx is ready. These URLs work on the host if each port is published under its own number.\n")
	fmt.Fprintf(w, "  Gateway   %s (%s url adds the credentials)\n", up.Gateway, epx)
	fmt.Fprintf(w, "  API       %s (%s env prints its token)\n", up.API, epx)
	fmt.Fprintf(w, "  Console   %s (%s console prints a link)\n", up.Console, epx)
	o.announceOpened(w, up)
	fmt.Fprintln(w)
	if up.Site == "" {
		fmt.Fprintf(w,
			"Next, run:\n  docker exec -i CONTAINER epx import - --source acme <list.txt\n  curl -x \"$(%s url)\" https://example.com/\n\n",
			epx)
		return
	}

	fmt.Fprintf(w,
		"This volume is a demo. Next, run:\n  %s create pool first --replicas 3\n  curl --noproxy '' -x \"$(%[1]s url)\" %s/\n\n",
		epx, up.Site)
}
