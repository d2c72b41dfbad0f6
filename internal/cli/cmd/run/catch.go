package run

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"golang.org/x/time/rate"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/catch"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/through"
)

const mayNeedAllowDirect = "epx: the command has failed before its first request; " +
	"if it uses sudo, a snap or Chrome's setuid sandbox, pass --allow-direct"

// openCatcher returns nil unless this process catches the command's direct connections. If no outer
// run does so either, it tells the user what that means.
func (l launch) openCatcher(ctx context.Context, e through.Environment) (_ *catch.Catcher, isCaught bool) {
	if !l.allowDirect {
		catcher, err := l.tryCatching(ctx, e)
		isNested := errors.Is(err, catch.ErrSupervised) && os.Getenv("EGRESS_GATEWAY") != ""
		if err == nil || isNested {
			return catcher, true
		}
		fmt.Fprintf(l.Notes, "epx: this run cannot catch connections that bypass the proxy variables, because %s; "+
			"--allow-direct hides this line\n", output.Printable(err.Error(), ""))
	}

	if notice := through.NodeNotice(ctx, l.command[0]); notice != "" {
		fmt.Fprintln(l.Notes, "epx:", notice)
	}
	return nil, false
}

func (l launch) tryCatching(ctx context.Context, e through.Environment) (*catch.Catcher, error) {
	if err := catch.CheckCommand(l.command[0]); err != nil {
		return nil, err
	}
	return catch.Open(ctx, catch.Routes{
		Gateway: l.gateway.URL,
		Own:     slices.Concat(e.APIs, e.Direct, []string{e.Proxy, l.gateway.Public.String()}),
		NoProxy: e.NoProxy,
	}, noteCatchFailure(l.Notes))
}

// noteCatchFailure is like notePortFailure.
func noteCatchFailure(notes io.Writer) func(error) {
	hidden, failed := rate.Sometimes{First: 1}, rate.Sometimes{Interval: time.Minute}
	return func(err error) {
		kind := &failed
		if errors.Is(err, catch.ErrHidden) {
			kind = &hidden
		}
		kind.Do(func() { fmt.Fprintln(notes, "epx:", output.Printable(err.Error(), "")) })
	}
}

// hasFailedByItself reports whether a command has ended with err, and not because of a signal.
func hasFailedByItself(err error) bool {
	var coded interface{ ExitCode() int }
	return errors.As(err, &coded) && coded.ExitCode() < 128
}
