package operator

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/providersetup"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers"
)

// setUpProvider runs the subcommand providersetup.Command: it reads a request for one setup step
// from stdin, and writes the response to stdout. It returns the exit code.
func setUpProvider(ctx context.Context, stdin io.Reader, stdout, stderr io.Writer) int {
	var req providersetup.Request
	if json.NewDecoder(io.LimitReader(stdin, 4*registry.MaxFileSize)).Decode(&req) != nil {
		fmt.Fprintf(stderr, "operator: %s is only for epx create provider\n", providersetup.Command)
		return 2
	}

	resp, err := setupStep(ctx, req)
	if problem, ok := errors.AsType[*registry.Problem](err); ok {
		if problem.Entry == fmt.Sprintf("provider %q", req.Name) {
			problem.Line = 0 // The new provider's lines are not in the saved file yet.
		}
		resp = providersetup.Response{Error: message.Clean(problem.Error()), Invalid: true}
	} else if err != nil {
		resp = providersetup.Response{Error: message.Clean(provider.Cause(err))}
	}

	if err := json.NewEncoder(stdout).Encode(resp); err != nil {
		fmt.Fprintln(stderr, "operator:", err)
		return 1
	}
	return 0
}

func setupStep(ctx context.Context, req providersetup.Request) (resp providersetup.Response, err error) {
	o, err := ParseFlags()
	if err != nil {
		return resp, err
	}

	entries, err := registry.Parse(req.File, registry.Types(o.factories()))
	if err != nil {
		return resp, err
	}

	i := slices.IndexFunc(entries, func(e registry.Entry) bool { return e.Name == req.Name })
	if i < 0 {
		return resp, errors.New("the file lacks the provider")
	}
	if req.Step == providersetup.Check {
		return checkEntry(ctx, o, entries[i], req.DryRun)
	}
	if discover := providers.Discoverer(entries[i].Type); discover != nil {
		return discover(ctx, entries[i].Block(), req)
	}
	return resp, nil
}

// checkEntry builds one provider under an installation identity that owns no instance. Unless
// onlyBuild is set, it then runs the provider's health check, which only reads.
func checkEntry(
	ctx context.Context, o *Options, e registry.Entry, onlyBuild bool,
) (resp providersetup.Response, err error) {
	built, err := registry.Build(ctx, []registry.Entry{e}, o.factories(), registry.BuildOptions{
		Owner:  provider.Owner{Installation: providersetup.Command, Cluster: providersetup.Command},
		Window: provider.Window{Clock: clock.RealClock{}, CallTimeout: o.callTimeout},
	})
	if err != nil {
		return resp, err
	}
	defer built.Close() //nolint:errcheck // every call has ended

	checker, ok := built.All()[0].Provider.(provider.Checker)
	if onlyBuild || !ok {
		return resp, nil
	}

	for _, s := range checker.Check(ctx) {
		if !s.Ready {
			return resp, fmt.Errorf("%s: %s", s.Reason, s.Message)
		}
		if warning, ok := strings.CutPrefix(s.Message, provider.WarningPrefix); ok {
			resp.Notes = append(resp.Notes, "Warning: "+warning+".")
		}
	}
	return resp, nil
}
