package run

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/supervisor"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/catch"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/through"
)

const mayNeedAllowDirect = "epx: the command has failed before its first request; " +
	"if it uses sudo, a snap or Chrome's setuid sandbox, pass --allow-direct"

// supervision is what stands between this process and the command.
type supervision struct {
	// supervisor is nil if the system allows none, or if it would not catch and this process need not stay.
	supervisor *supervisor.Supervisor
	// isCaught says that the supervisor or an outer run catches the command's direct connections.
	isCaught bool
	// obstacle says why they are not caught without --allow-direct. It is an exit.Silent if a signal has
	// ended the run.
	obstacle error
}

// newSupervision takes as long as a start of this program. Its result must be closed.
func (o *Options) newSupervision(mustStay bool) supervision {
	s := supervision{isCaught: catch.IsCaught()}
	catches := !o.allowDirect && !s.isCaught
	if catches {
		s.obstacle = catch.CheckCommand(o.command[0])
		catches = s.obstacle == nil
	}
	if !catches && !mustStay {
		return s
	}

	var err error
	if s.supervisor, err = supervisor.Spawn(o.Streams, catches); err == nil {
		err = s.supervisor.CannotCatch
	}
	if catches || exit.IsSilent(err) {
		s.isCaught, s.obstacle = err == nil, err
	}
	return s
}

func (s supervision) close() {
	if s.supervisor != nil {
		s.supervisor.Close()
	}
}

// explainUncaught tells the user what it means that the command's connections are not caught.
func (o *Options) explainUncaught(ctx context.Context, obstacle error) {
	if obstacle != nil {
		o.say(fmt.Sprintf("this run cannot catch connections that bypass the proxy variables, because %s; "+
			"--allow-direct hides this line", obstacle))
	}
	if notice := through.NodeNotice(ctx, o.command[0]); notice != "" {
		o.say(notice)
	}
}

// routes says where the caught connections of a command with this environment go.
func (l launch) routes(e through.Environment) catch.Routes {
	return catch.Routes{
		Gateways: []string{e.Proxy, e.OwnPort, l.gateway.URL.String(), l.gateway.Public.String()},
		APIs:     slices.Concat(e.APIs, e.Direct),
		NoProxy:  e.NoProxy,
	}
}

// describeProcesses says what has escaped the gateway, apart from hidden processes, of which the
// supervisor has told already.
func describeProcesses(notes io.Writer, r supervisor.Result) {
	if r.CutShort != "" {
		fmt.Fprintln(notes, "epx: the crawl is incomplete, because", output.Printable(r.CutShort, ""))
	}

	var direct []string
	for _, c := range r.Direct {
		direct = append(direct, fmt.Sprintf("%s (%s)", c.Address, c.Program))
	}
	if len(direct) > 0 {
		fmt.Fprintf(notes, "epx: the command has connected directly from this host's address to %s; "+
			"for a site, make the client obey the proxy variables, and for your own service, list its address in NO_PROXY to hide this line\n",
			output.Printable(strings.Join(direct, ", "), ""))
	}
}

// hasFailedByItself reports whether a command has ended with err, and not because of a signal.
func hasFailedByItself(err error) bool {
	var coded interface{ ExitCode() int }
	return errors.As(err, &coded) && coded.ExitCode() < 128
}
