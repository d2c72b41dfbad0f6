package host

import (
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"net/netip"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/host/savedflags"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/attention"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/standalone"
)

const (
	// detachedFlag marks the process that --detach starts, and unsavedFlag a start that ignores the
	// saved flags.
	detachedFlag, unsavedFlag = "detached", "unsaved"
	notifyURLFlag             = "notify-url"
	envNotifyURL              = "EGRESS_NOTIFY_URL"
)

// startOptions are the inputs that epx up and epx serve share.
type startOptions struct {
	*factory.Factory
	flags    *pflag.FlagSet
	savable  savedflags.Set
	settings standalone.Options

	listen, apiListen, consoleListen, metricsListen cmdline.Address
	tlsListen, apiTLSListen                         cmdline.Address
	publicHost, certFile, keyFile, notifyURL        string
	detach, detached, save, unsaved                 bool

	// The following are set by complete. taken describes the saved flags that apply, and dropped
	// the saved files that do not.
	taken, dropped []string
	// given has the flags of the command line, and toSave is nil without --save.
	given, toSave standalone.Flags
	webhook       *attention.Webhook
}

func (o *startOptions) register(cmd *cobra.Command) {
	f := cmd.Flags()
	o.flags = f
	f.BoolVarP(&o.detach, "detach", "d", false, "run in the background, and return when everything is ready")
	f.BoolVar(&o.save, "save", false, "add the given flags to flags.json in the data directory, for every later start")
	f.Var(&o.listen, "listen",
		"address of the gateway; port 0 picks one (default 127.0.0.1:3180, or the next free port at the first start)")
	f.Var(&o.apiListen, "api-listen",
		"address of the API; port 0 picks one (default 127.0.0.1:8090, or the next free port at the first start)")
	f.Var(&o.consoleListen, "console-listen", "address of the console; port 0 picks one (default 127.0.0.1:0)")
	f.Var(&o.metricsListen, "metrics-listen", "address for /metrics, without authentication")
	f.StringVar(&o.publicHost, "public-host", "",
		"open the gateway and the API with TLS to other machines, which reach this host by `NAME`")
	f.StringVar(&o.certFile, "tls-cert-file", "",
		"PEM `FILE` with the certificate of --public-host, reloaded when it changes (default: a self-signed one)")
	f.StringVar(&o.keyFile, "tls-key-file", "", "PEM `FILE` with the key of that certificate")
	f.Var(&o.tlsListen, "tls-listen", "address of the gateway for --public-host (default :3443)")
	f.Var(&o.apiTLSListen, "api-tls-listen", "address of the API for --public-host (default :8443)")
	f.StringVar(&o.notifyURL, notifyURLFlag, "",
		"post to this `URL` when something begins or ceases to need attention (default $"+envNotifyURL+")")

	for name, value := range map[string]*bool{detachedFlag: &o.detached, unsavedFlag: &o.unsaved} {
		f.BoolVar(value, name, false, "")
		_ = f.MarkHidden(name)
	}
}

// complete adds the saved flags of command to the given ones, checks them, and puts them into
// o.settings.
func (o *startOptions) complete(dir standalone.Dir, command string) (err error) {
	if o.detached {
		if err := takeSecretFlags(o.flags); err != nil {
			return err
		}
	}

	if o.given, err = o.savable.Given(); err != nil {
		return err
	}
	if err := o.loadSaved(dir, command); err != nil {
		return err
	}

	inEffect, err := o.savable.Given()
	if err != nil {
		return err
	}

	o.settings.Flags = map[string]string{}
	for name, values := range inEffect {
		o.settings.Flags[name] = savedflags.Digest(name, values)
	}
	o.settings.Listen = o.listen.AddrPort
	o.settings.APIListen = o.apiListen.AddrPort
	o.settings.ConsoleListen = o.consoleListen.AddrPort
	o.settings.MetricsListen = o.metricsListen.AddrPort
	if o.settings.Public, err = o.public(); err != nil {
		return err
	}

	if target := cmp.Or(o.notifyURL, strings.TrimSpace(os.Getenv(envNotifyURL))); target != "" {
		if o.webhook, err = attention.NewWebhook(target); err != nil {
			return exit.Usagef("--notify-url or %s %w", envNotifyURL, err)
		}
		// It may have come from the environment.
		o.settings.Flags[notifyURLFlag] = savedflags.Digest(notifyURLFlag, []string{target})
	}
	return nil
}

func (o *startOptions) loadSaved(dir standalone.Dir, command string) error {
	// The other command's directory is refused later, with a better reason than an unknown flag.
	belongsToOther := dir.Used() && dir.Command() != command
	nothingSaved := !dir.Used() && !o.save
	if o.unsaved || nothingSaved || belongsToOther {
		return nil
	}

	saved, err := dir.SavedFlags()
	if errors.Is(err, fs.ErrPermission) {
		return err
	} else if err != nil {
		return exit.Usagef("%w", err)
	}

	if o.save {
		o.toSave = maps.Clone(saved)
		maps.Copy(o.toSave, o.given)
	}

	o.dropped = savedflags.DroppedFiles(saved, o.given)
	if o.taken, err = o.savable.Take(saved); err != nil {
		return exit.Usagef("%s: %w", dir.FlagsFile(), err)
	}
	return nil
}

func (o *startOptions) public() (standalone.PublicOptions, error) {
	host := strings.ToLower(strings.Trim(o.publicHost, "[]"))
	p := standalone.PublicOptions{
		Host:      host,
		CertFile:  o.certFile,
		KeyFile:   o.keyFile,
		Listen:    o.tlsListen.AddrPort,
		APIListen: o.apiTLSListen.AddrPort,
	}

	ip, err := netip.ParseAddr(host)
	malformed := err != nil && len(validation.IsDNS1123Subdomain(host)) > 0
	unusable := malformed || ip.IsUnspecified() || ip.Zone() != ""
	switch {
	case host == "" && p != standalone.PublicOptions{}:
		return p, exit.Usagef("--tls-cert-file, --tls-key-file, --tls-listen and --api-tls-listen need --public-host")
	case host != "" && unusable:
		return p, exit.Usagef("--public-host must be the name or address by which other machines reach this host, without a scheme or a port")
	case (p.CertFile == "") != (p.KeyFile == ""):
		return p, exit.Usagef("--tls-cert-file and --tls-key-file must be given together")
	}
	return p, nil
}
