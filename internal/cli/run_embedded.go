package cli

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/embedded"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/importer"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/authority"
)

// runEmbedded runs a command behind a gateway in this process, and says afterwards how the crawl has gone.
func (a *app) runEmbedded(cmd *cobra.Command, args []string, l launch, inputs *inputFlags) error {
	for _, name := range []string{"as", "pool", "api", "kubeconfig", "context", "data-dir"} {
		if cmd.Flags().Changed(name) {
			return usagef("--%s does not apply with --proxies, --proxy or -f, which run a gateway of their own; use epx serve or epx up", name)
		}
	}
	if _, err := l.route.parameters(""); err != nil {
		return err
	}
	if l.route.session != "" && inputs.list.Rotating() && len(inputs.files) == 0 {
		return usagef("--session cannot be combined with --rotating, because no address lasts; for a vendor with session IDs, use epx create vendor")
	}
	if err := inputs.list.CheckProxyArgument(a.notes); err != nil {
		return err
	}
	if err := findCommand(args[0]); err != nil {
		return err
	}
	began := time.Now()
	instance, err := a.startEmbedded(cmd, inputs)
	if err != nil {
		return err
	}
	defer instance.Stop()
	if err := explainWait(instance.AwaitProxies(cmd.Context(), l.route.attributes), l.route); err != nil {
		return err
	}
	if a.trustDir, err = os.MkdirTemp("", "epx-"); err != nil {
		return fmt.Errorf("storing the CA bundle: %w", err)
	}
	defer os.RemoveAll(a.trustDir) //nolint:errcheck // it holds no secret
	l.stays = true
	stopReporting := instance.ReportOutages(cmd.Context(), l.route.attributes)
	err = l.start(cmd, args)
	stopReporting()
	// Without a cause, the error is only the command's exit code.
	if exit, isExit := errors.AsType[*exitError](err); err == nil || isExit && exit.err == nil {
		if failure := a.summarize(context.WithoutCancel(cmd.Context()), instance, began, l); failure != nil {
			fmt.Fprintln(a.notes, "epx: the summary is incomplete:", printable(failure.Error(), ""))
		}
	}
	return err
}

// startEmbedded starts a gateway that keeps nothing, and directs this program and its command to that.
func (a *app) startEmbedded(cmd *cobra.Command, inputs *inputFlags) (*embedded.Instance, error) {
	read, err := inputs.read(cmd, a.namespace)
	if err != nil {
		return nil, err
	}
	certificate, key, err := authority.Generate(time.Now())
	if err != nil {
		return nil, err
	}
	ca, err := authority.Parse(certificate, key)
	if err != nil {
		return nil, err
	}
	anyPort, token := netip.MustParseAddrPort("127.0.0.1:0"), rand.Text()
	instance, err := embedded.Start(cmd.Context(), embedded.Options{
		Inputs: read, Listen: anyPort, APIListen: anyPort, Token: token, GatewayToken: rand.Text(), KeepFailures: true,
		Authority: func() *authority.Authority { return ca },
		Notify:    func(text string) { fmt.Fprintln(a.notes, printable(text, "")) },
	})
	if err != nil {
		return nil, err
	}
	a.home = read.Namespace
	a.own = &api{Client: instance.Client, where: instance.API, endpoints: []string{instance.API}, tamperProof: true}
	err = errors.Join(importer.HideVariables(), os.Unsetenv("EPX_DATA_DIR"), os.Setenv("EGRESS_API", instance.API), os.Setenv("DISCOVERY_TOKEN", token))
	if err != nil {
		instance.Stop()
		return nil, err
	}
	return instance, nil
}

// explainWait adds the remedy to an error of AwaitProxies.
func explainWait(err error, r *route) error {
	failures, noneWorks := errors.AsType[*embedded.NoneWorksError](err)
	switch {
	case noneWorks && failures.AtProxy:
		return unreachablef("%w", err)
	case noneWorks && failures.Reason == v1alpha1.ReasonTLSFailed:
		return unreachablef("%w\nIf the probe URL has a certificate from a private authority, pass --site-ca-file. Otherwise choose another with --probe-url.", err)
	case noneWorks:
		return unreachablef("%w\nIf the proxies cannot reach the probe URL, choose another with --probe-url, or with spec.healthCheck.url in a file.", err)
	case errors.Is(err, embedded.ErrNoProxies) && len(r.attributes) > 0:
		return usagef("no proxy has the attributes of --attr; epx import --dry-run -o yaml shows those of a list")
	case errors.Is(err, embedded.ErrNoProxies):
		return usagef("the files have no Proxy that takes requests; add one, or give a list with --proxies")
	}
	return err
}
