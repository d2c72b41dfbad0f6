package egressgateway

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/go-logr/logr"
	"github.com/go-logr/logr/funcr"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream"
)

const usage = `Usage: egress-gateway --api URL [flags]

egress-gateway is one HTTP and SOCKS5 proxy address in front of all proxies of an operator. GATEWAY_TOKEN must be set to the same
value as in the operator's environment. Clients get their password from the operator's /v1/access.

`

type options struct {
	listen        string
	tlsListen     string
	metricsListen string
	certFile      string
	keyFile       string
	caFile        string
	siteCAFile    string
	destinations  string
	drain         time.Duration
	requestDrain  time.Duration
	cacheMiB      int
	accessLog     bool
	version       bool
	server        forwardproxy.Config
	gateway       gateway.Options
}

func (o *options) flags() *flag.FlagSet {
	f := flag.NewFlagSet("egress-gateway", flag.ContinueOnError)
	f.StringVar(&o.gateway.API, "api", "", "The `URL` of the operator's HTTP API. Required.")
	f.StringVar(&o.caFile, "api-ca-file", "",
		"A PEM `file` with the certificate authorities of an https API, in place of the system's.")
	f.StringVar(&o.listen, "listen", ":3128",
		"The `address` for HTTP proxy and SOCKS5 clients. An empty value turns it off.")
	f.StringVar(&o.tlsListen, "tls-listen", ":3129",
		"The `address` for clients that use TLS to the gateway. It is open only with --tls-cert-file.")
	f.StringVar(&o.certFile, "tls-cert-file", "",
		"A PEM `file` with the certificate of the TLS listener. It is reloaded when it changes.")
	f.StringVar(&o.keyFile, "tls-key-file", "", "A PEM `file` with the key of that certificate.")
	f.StringVar(&o.siteCAFile, "site-ca-file", "",
		"A PEM `file` with certificate authorities that verify inspected sites, in addition to the system's.")
	f.StringVar(&o.metricsListen, "metrics-listen", "",
		"The `address` for /metrics, /healthz and /readyz, without authentication. It is off by default.")
	f.StringVar(&o.destinations, "allow-destinations", "",
		"Comma-separated `CIDRs` of local or private addresses that clients may ask for.")
	f.BoolVar(&o.version, "version", false, "Print the version and exit.")
	o.addTuningFlags(f)
	return f
}

// addTuningFlags adds the flags that name no address and no file.
func (o *options) addTuningFlags(f *flag.FlagSet) {
	f.DurationVar(&o.gateway.MaxStale, "max-stale", 5*time.Minute,
		"How long to keep serving after the operator was last heard from (0s to 24h).")
	f.DurationVar(&o.gateway.DialTimeout, "dial-timeout", 15*time.Second,
		"Time limit for opening a tunnel through one proxy, of which connecting to it may take a third (150ms to 5m). All tries of an uninspected request may take twice as long.")
	f.DurationVar(&o.server.IdleTimeout, "idle-timeout", 5*time.Minute,
		"How long a connection may carry no data (1s to 24h).")
	f.DurationVar(&o.drain, "drain-timeout", time.Minute,
		"How long open connections may continue after SIGTERM (0s to 24h).")
	f.DurationVar(&o.requestDrain, "request-drain-timeout", 3*time.Minute,
		"How long after SIGTERM the drain may go on while inspected requests wait for their responses (0s to 24h).")
	f.IntVar(&o.server.MaxConnections, "max-connections", 20_000, "Maximum number of client connections (1 to 65536).")
	f.IntVar(&o.gateway.MaxPerPrincipal, "max-connections-per-principal", 10_000,
		"Maximum number of open tunnels and running plain requests of one principal (1 to 65536).")
	f.IntVar(&o.server.MaxAnonymous, "max-unauthenticated", 1024,
		"Maximum number of connections that have not authenticated yet (1 to 65536). Newer ones displace those older than a second.")
	f.IntVar(&o.gateway.MaxSessions, "max-sessions", 50_000,
		"Maximum number of sessions of one principal (1 to 1000000).")
	f.IntVar(&o.cacheMiB, "cache-mib", 64,
		"Size in MiB of the cache for clients with cache in their user name (0 to 65536). It gets at most an eighth of a memory limit, and 0 turns it off.")
	f.BoolVar(&o.accessLog, "access-log", false, "Log one line for each tunnel and plain request.")
}

func parse(args []string, help io.Writer) (*options, error) {
	o := &options{}
	f := o.flags()
	err := parseFlags(f, args)
	if errors.Is(err, flag.ErrHelp) {
		f.SetOutput(help)
		fmt.Fprint(help, usage)
		f.PrintDefaults()
	}
	return o, err
}

func parseFlags(f *flag.FlagSet, args []string) error {
	f.SetOutput(io.Discard)
	if err := f.Parse(args); err != nil {
		return err
	}
	if f.NArg() > 0 {
		return errors.New("unexpected argument; all settings are flags")
	}
	return nil
}

// logger writes lines of JSON to w. An empty timeLayout is the library's default.
func (o *options) logger(w io.Writer, timeLayout string) logr.Logger {
	settings := funcr.Options{LogTimestamp: true, TimestampFormat: timeLayout}
	if o.accessLog {
		settings.Verbosity = 1
	}
	return funcr.NewJSON(func(line string) { fmt.Fprintln(w, line) }, settings)
}

func within[T int | time.Duration](name string, value, least, most T) error {
	if value < least || value > most {
		return fmt.Errorf("--%s is %v, but must be between %v and %v", name, value, least, most)
	}
	return nil
}

func (o *options) checkTuning() error {
	const most = 1 << 16
	return errors.Join(
		within("max-stale", o.gateway.MaxStale, 0, 24*time.Hour),
		within("dial-timeout", o.gateway.DialTimeout, 150*time.Millisecond, 5*time.Minute),
		within("idle-timeout", o.server.IdleTimeout, time.Second, 24*time.Hour),
		within("drain-timeout", o.drain, 0, 24*time.Hour),
		within("request-drain-timeout", o.requestDrain, 0, 24*time.Hour),
		within("max-connections", o.server.MaxConnections, 1, most),
		within("max-connections-per-principal", o.gateway.MaxPerPrincipal, 1, most),
		within("max-unauthenticated", o.server.MaxAnonymous, 1, most),
		within("cache-mib", o.cacheMiB, 0, most),
		within("max-sessions", o.gateway.MaxSessions, 1, 1_000_000),
	)
}

// complete checks the options and reads the files that they name.
func (o *options) complete(token string) (err error) {
	errs := []error{o.checkTuning()}
	check := func(ok bool, problem string) {
		if !ok {
			errs = append(errs, errors.New(problem))
		}
	}

	u, err := url.Parse(o.gateway.API)
	check(err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Host != "" &&
		u.User == nil && u.RawQuery == "" && u.Fragment == "",
		"--api must be the operator's URL without credentials, such as http://127.0.0.1:8090")
	check(token != "" && !strings.ContainsFunc(token, func(c rune) bool { return c <= ' ' || c > '~' }),
		"GATEWAY_TOKEN must be set to the same value as in the operator's environment, without spaces or a trailing newline")
	check((o.certFile == "") == (o.keyFile == ""), "--tls-cert-file and --tls-key-file must be set together")
	check(o.listen != "" || o.certFile != "" && o.tlsListen != "", "--listen may be empty only with a TLS listener")
	o.gateway.Token = token
	o.gateway.CacheSize = o.cacheMiB << 20
	if o.gateway.Destinations.Allow, err = forwardproxy.ParsePrefixes(o.destinations); err != nil {
		errs = append(errs, fmt.Errorf("--allow-destinations: %w", err))
	}
	return errors.Join(append(errs, o.readCA(), o.readSiteCA())...)
}

func (o *options) readSiteCA() error {
	if o.siteCAFile == "" {
		return nil
	}

	data, err := os.ReadFile(o.siteCAFile)
	if err != nil {
		return fmt.Errorf("--site-ca-file: %w", err)
	}

	o.gateway.SiteRoots, err = new(upstream.Roots).Pool(data)
	if err != nil || len(data) == 0 {
		return errors.New("--site-ca-file contains no PEM certificate")
	}
	return nil
}

func (o *options) readCA() error {
	if o.caFile == "" {
		return nil
	}

	data, err := os.ReadFile(o.caFile)
	if err != nil {
		return fmt.Errorf("--api-ca-file: %w", err)
	}

	o.gateway.TLS = &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}
	if !o.gateway.TLS.RootCAs.AppendCertsFromPEM(data) {
		return errors.New("--api-ca-file contains no PEM certificate")
	}
	return nil
}
