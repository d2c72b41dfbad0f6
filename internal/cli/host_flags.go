package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/netip"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/attention"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/standalone"
)

const (
	// detachedFlag marks the process that --detach starts, and unsavedFlag a start that ignores the saved flags.
	detachedFlag, unsavedFlag = "detached", "unsaved"
	envNotifyURL              = "EGRESS_NOTIFY_URL"
)

// hostFlags are those that epx up and epx serve share.
type hostFlags struct {
	listen, apiListen, consoleListen, metricsListen address
	tlsListen, apiTLSListen                         address
	publicHost, certFile, keyFile, notifyURL        string
	detach, detached, save, unsaved                 bool

	// The following are set by complete. taken describes the saved flags that apply, and toSave is nil without --save.
	taken   []string
	toSave  standalone.Flags
	webhook *attention.Webhook
}

func (h *hostFlags) register(cmd *cobra.Command) {
	f := cmd.Flags()
	f.BoolVarP(&h.detach, "detach", "d", false, "run in the background, and return when everything is ready")
	f.BoolVar(&h.save, "save", false, "add the given flags to flags.json in the data directory, for every later start")
	f.Var(&h.listen, "listen", "address of the gateway; port 0 picks one (default 127.0.0.1:3180, or the next free port at the first start)")
	f.Var(&h.apiListen, "api-listen", "address of the API; port 0 picks one (default 127.0.0.1:8090, or the next free port at the first start)")
	f.Var(&h.consoleListen, "console-listen", "address of the console; port 0 picks one (default 127.0.0.1:0)")
	f.Var(&h.metricsListen, "metrics-listen", "address for /metrics, without authentication")
	f.StringVar(&h.publicHost, "public-host", "", "open the gateway and the API with TLS to other machines, which reach this host by `NAME`")
	f.StringVar(&h.certFile, "tls-cert-file", "", "PEM `FILE` with the certificate of --public-host, reloaded when it changes (default: a self-signed one)")
	f.StringVar(&h.keyFile, "tls-key-file", "", "PEM `FILE` with the key of that certificate")
	f.Var(&h.tlsListen, "tls-listen", "address of the gateway for --public-host (default :3443)")
	f.Var(&h.apiTLSListen, "api-tls-listen", "address of the API for --public-host (default :8443)")
	f.StringVar(&h.notifyURL, "notify-url", "", "post to this `URL` when something begins or ceases to need attention (default $"+envNotifyURL+")")
	for name, value := range map[string]*bool{detachedFlag: &h.detached, unsavedFlag: &h.unsaved} {
		f.BoolVar(value, name, false, "")
		_ = f.MarkHidden(name)
	}
}

// complete adds the saved flags to those of cmd, checks them, and puts them into o.
func (h *hostFlags) complete(cmd *cobra.Command, dir standalone.Dir, o *standalone.Options) (err error) {
	if err := h.loadSaved(cmd, dir); err != nil {
		return err
	}
	o.Listen = h.listen.AddrPort
	o.APIListen = h.apiListen.AddrPort
	o.ConsoleListen = h.consoleListen.AddrPort
	o.MetricsListen = h.metricsListen.AddrPort
	if o.Public, err = h.public(); err != nil {
		return err
	}
	if target := cmp.Or(h.notifyURL, strings.TrimSpace(os.Getenv(envNotifyURL))); target != "" {
		if h.webhook, err = attention.NewWebhook(target); err != nil {
			return usagef("--notify-url or %s %w", envNotifyURL, err)
		}
	}
	return nil
}

func (h *hostFlags) loadSaved(cmd *cobra.Command, dir standalone.Dir) error {
	// The other command's directory is refused later, with a better reason than an unknown flag.
	if h.unsaved || !dir.Used() && !h.save || dir.Used() && dir.Command() != "epx "+cmd.Name() {
		return nil
	}
	saved, err := dir.SavedFlags()
	if errors.Is(err, fs.ErrPermission) {
		return err
	} else if err != nil {
		return usagef("%w", err)
	}
	if h.save {
		given, err := givenFlags(cmd)
		if err != nil {
			return err
		}
		h.toSave = maps.Clone(saved)
		maps.Copy(h.toSave, given)
	}
	if h.taken, err = takeFlags(cmd, saved); err != nil {
		return usagef("%s: %w", dir.FlagsFile(), err)
	}
	return nil
}

func (h *hostFlags) public() (standalone.PublicOptions, error) {
	host := strings.ToLower(strings.Trim(h.publicHost, "[]"))
	p := standalone.PublicOptions{Host: host, CertFile: h.certFile, KeyFile: h.keyFile, Listen: h.tlsListen.AddrPort, APIListen: h.apiTLSListen.AddrPort}
	ip, err := netip.ParseAddr(host)
	switch {
	case host == "" && p != standalone.PublicOptions{}:
		return p, usagef("--tls-cert-file, --tls-key-file, --tls-listen and --api-tls-listen need --public-host")
	case host != "" && (err != nil && len(validation.IsDNS1123Subdomain(host)) > 0 || ip.IsUnspecified() || ip.Zone() != ""):
		return p, usagef("--public-host must be the name or address by which other machines reach this host, without a scheme or a port")
	case (p.CertFile == "") != (p.KeyFile == ""):
		return p, usagef("--tls-cert-file and --tls-key-file must be given together")
	}
	return p, nil
}

// attend prepares o for the process that stays. It says which flags were saved earlier, saves the new ones only once they have worked,
// and watches the installation until ctx ends.
func (h *hostFlags) attend(ctx context.Context, a *app, dir standalone.Dir, o *standalone.Options) {
	o.Notes = printableWriter{a.notes}
	if len(h.taken) > 0 {
		fmt.Fprintf(o.Notes, "Taken from %s: %s\n", dir.FlagsFile(), strings.Join(h.taken, " "))
	}
	ready := o.Ready
	o.Ready = func(up *standalone.Running) error {
		if h.toSave != nil {
			if err := dir.SaveFlags(h.toSave); err != nil {
				return fmt.Errorf("--save: %w", err)
			}
			fmt.Fprintf(o.Notes, "Saved the flags in %s. To drop a flag, delete it from that file.\n", dir.FlagsFile())
		}
		if err := a.startWatcher(ctx, dir, up, h.webhook); err != nil {
			return err
		}
		return ready(up)
	}
}

// announceOpened prints the addresses that only some installations have.
func (a *app) announceOpened(w io.Writer, up *standalone.Running) {
	if p := up.Public; p != nil {
		fmt.Fprintf(w, "  Public    %s and %s (%s env --as NAME prints what another machine needs)\n", p.Gateway, p.API, a.self())
	}
	if up.Metrics != "" {
		fmt.Fprintf(w, "  Metrics   %s\n", up.Metrics)
	}
}
