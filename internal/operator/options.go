package operator

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/egress-proxies/egress-proxies-operator/internal/controller/proxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/health"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/installations"
)

// Options are the operator's settings. Each is a flag and an environment variable EPX_<FLAG>; the
// flag wins.
type Options struct {
	providersConfig string
	namespace       string
	installationID  string
	// installationsFile has no flag. It comes from the environment variable installations.Variable,
	// which epx up sets.
	installationsFile string

	leaderElect    bool
	leaderID       string
	leaderNS       string
	leaseDuration  time.Duration
	metricsAddress string
	metricsSecure  bool
	metricsCerts   string
	probesAddress  string
	pprofAddress   string

	workers          int
	provisioningPoll time.Duration
	deletionPoll     time.Duration
	driftPoll        time.Duration
	quotaRetry       time.Duration

	provisioningTimeout time.Duration
	drainTimeout        time.Duration
	maxReplacing        string

	callTimeout    time.Duration
	skewAllowance  time.Duration
	checkInterval  time.Duration
	reportInterval time.Duration

	healthWorkers     int
	healthTick        time.Duration
	gcpPayloads       bool
	traceProbes       bool
	judgeURL          string
	minReportInterval time.Duration
	externalAllow     string

	gcInterval        time.Duration
	gcMinAge          time.Duration
	gcDryRun          bool
	gcAllowNamespaced bool
	gcApprove         string

	discoveryAddress string
	discoveryCert    string
	discoveryKey     string
	tokenFile        string
	teamsFile        string
	teamsKey         string // set only by TEAMS_KEY
	startupHold      time.Duration
	podName          string
	podNS            string
	gatewayURL       string
	gatewayToken     string // set only by GATEWAY_TOKEN
	previousToken    string // set only by GATEWAY_TOKEN_PREVIOUS
	discoveryToken   string // set only by DISCOVERY_TOKEN, because flags show in process lists
	requireAuth      bool
	maxConnections   int
	defaultLeaseTTL  time.Duration
	maxLeaseTTL      time.Duration
	maxLeaseLife     time.Duration
	cooldownWindow   time.Duration
	maxCooldown      time.Duration
	leasePrefer      string
	leaseStore       leaseStoreOptions
	maxLeases        int
	maxCooldowns     int
	inspection       inspectionOptions

	logLevel  int
	logFormat string
	version   bool
}

// envPrefix starts the name of every setting's environment variable.
const envPrefix = "EPX_"

// parse reads the options from the flags and the environment. Its errors name the flag and the
// value. It writes the help text to out.
func parse(args []string, env func(string) (string, bool), out io.Writer) (*Options, error) {
	o := &Options{}
	f := o.flags()
	var errs []error
	f.VisitAll(func(fl *flag.Flag) {
		name := envName(fl.Name)
		if value, ok := env(name); ok {
			if err := f.Set(fl.Name, value); err != nil {
				errs = append(errs, fmt.Errorf("%s=%q: %w", name, value, err))
			}
		}
	})

	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	if err := f.Parse(args); err != nil {
		if errors.Is(err, flag.ErrHelp) {
			printHelp(out)
		}
		return nil, fmt.Errorf("%w; see operator --help", err)
	}
	if f.NArg() > 0 {
		return nil, fmt.Errorf("unexpected argument %q", f.Arg(0))
	}

	o.discoveryToken, _ = env("DISCOVERY_TOKEN")
	o.installationsFile, _ = env(installations.Variable)
	o.gatewayToken, _ = env("GATEWAY_TOKEN")
	o.previousToken, _ = env("GATEWAY_TOKEN_PREVIOUS")
	o.teamsKey, _ = env("TEAMS_KEY")
	o.leaseStore.password, _ = env("LEASE_STORE_PASSWORD")
	if o.discoveryToken == "" && o.tokenFile == "" && o.teamsFile == "" && !isStated(f, "discovery-bind-address") {
		o.discoveryAddress = openAPIAddress
	}
	return o, o.validate()
}

// openAPIAddress is the default address of an API without a token, which grants leases to anybody
// who can reach it.
const openAPIAddress = "127.0.0.1:8090"

// isStated reports whether the command line or the environment has set the flag.
func isStated(f *flag.FlagSet, name string) (stated bool) {
	f.Visit(func(fl *flag.Flag) { stated = stated || fl.Name == name })
	return stated
}

// ParseFlags returns the options for a command line and ignores the environment.
func ParseFlags(args ...string) (*Options, error) {
	return parse(args, func(string) (string, bool) { return "", false }, io.Discard)
}

func envName(flagName string) string {
	return envPrefix + strings.ToUpper(strings.ReplaceAll(flagName, "-", "_"))
}

var (
	label        = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$`)
	digests      = regexp.MustCompile(`^[0-9a-f]{16}$`)
	installation = regexp.MustCompile(`^[a-z0-9-]{1,63}$`)
)

func (o *Options) validate() error {
	var errs []error
	bad := func(name string, value any, want string) {
		errs = append(errs, fmt.Errorf("--%s=%v: want %s", name, value, want))
	}
	duration := func(name string, d, least, most time.Duration) {
		if d < least || d > most {
			bad(name, d, fmt.Sprintf("%s to %s", least, most))
		}
	}
	number := func(name string, n, least, most int) {
		if n < least || n > most {
			bad(name, n, fmt.Sprintf("%d to %d", least, most))
		}
	}
	address := func(name, a string, off bool) {
		if off && a == "0" {
			return
		}
		_, port, err := net.SplitHostPort(a)
		if n, convErr := strconv.Atoi(port); err != nil || convErr != nil || n < 0 || n > 65535 {
			bad(name, strconv.Quote(a), "[host]:port")
		}
	}
	oneOf := func(name, v string, allowed ...string) {
		if slices.Contains(allowed, v) {
			return
		}
		bad(name, strconv.Quote(v), strings.Join(allowed, " or "))
	}

	if o.providersConfig == "" {
		bad("providers-config", `""`, "a file name")
	}
	if o.namespace != "" && !label.MatchString(o.namespace) {
		bad("namespace", strconv.Quote(o.namespace), "a valid namespace name")
	}
	if o.installationID != "" && !installation.MatchString(o.installationID) {
		bad("installation-id", strconv.Quote(o.installationID), "1 to 63 characters of a-z, 0-9 and '-'")
	}
	if !label.MatchString(o.leaderID) {
		bad("leader-election-id", strconv.Quote(o.leaderID), "a DNS label")
	}
	if o.leaderNS != "" && !label.MatchString(o.leaderNS) {
		bad("leader-election-namespace", strconv.Quote(o.leaderNS), "a valid namespace name")
	}
	if o.podName != "" && len(validation.IsDNS1123Subdomain(o.podName)) > 0 {
		bad("pod-name", strconv.Quote(o.podName), "a valid Pod name")
	}
	if o.podNS != "" && !label.MatchString(o.podNS) {
		bad("pod-namespace", strconv.Quote(o.podNS), "a valid namespace name")
	}
	if (o.discoveryCert == "") != (o.discoveryKey == "") {
		errs = append(errs, errors.New("--discovery-tls-cert-file and --discovery-tls-key-file: want both or neither"))
	}
	if o.metricsCerts != "" && !o.metricsSecure {
		bad("metrics-cert-dir", strconv.Quote(o.metricsCerts), "it unset when --metrics-secure is false")
	}
	duration("leader-election-lease-duration", o.leaseDuration, 5*time.Second, 5*time.Minute)
	address("metrics-bind-address", o.metricsAddress, true)
	address("health-probe-bind-address", o.probesAddress, true)
	address("pprof-bind-address", o.pprofAddress, true)
	number("max-concurrent-reconciles", o.workers, 1, 1000)
	duration("provisioning-poll", o.provisioningPoll, time.Second, 10*time.Minute)
	duration("deletion-poll", o.deletionPoll, time.Second, 10*time.Minute)
	duration("drift-poll", o.driftPoll, time.Second, time.Hour)
	duration("quota-retry", o.quotaRetry, time.Second, 24*time.Hour)
	duration("provisioning-timeout", o.provisioningTimeout, time.Minute, 24*time.Hour)
	duration("drain-timeout", o.drainTimeout, 0, 24*time.Hour)
	if _, err := proxy.ParseShare(o.maxReplacing); err != nil {
		errs = append(errs, fmt.Errorf("--max-replacing=%w", err))
	}
	duration("provider-call-timeout", o.callTimeout, time.Second, 10*time.Minute)
	duration("clock-skew-allowance", o.skewAllowance, 0, 10*time.Minute)
	duration("provider-check-interval", o.checkInterval, time.Second, time.Hour)
	duration("provider-health-report-interval", o.reportInterval, time.Second, 24*time.Hour)
	number("health-workers", o.healthWorkers, 1, 10_000)
	duration("health-tick", o.healthTick, 100*time.Millisecond, time.Minute)
	if o.judgeURL != "" {
		if err := health.CheckJudgeURL(o.judgeURL); err != nil {
			// The error omits the URL, which may hold a token.
			errs = append(errs, fmt.Errorf("--judge-url: %w", err))
		}
	}
	duration("min-report-interval", o.minReportInterval, time.Second, time.Hour)
	duration("gc-interval", o.gcInterval, 10*time.Second, 24*time.Hour)
	duration("gc-min-age", o.gcMinAge, time.Minute, 24*time.Hour)
	if o.gcApprove != "" && !digests.MatchString(o.gcApprove) {
		bad("gc-approve", strconv.Quote(o.gcApprove), "16 hexadecimal digits")
	}
	address("discovery-bind-address", o.discoveryAddress, false)
	address("gateway-api-bind-address", o.inspection.apiAddress, true)
	errs = append(errs, o.inspection.validate(), o.validateTeams())
	number("discovery-max-connections", o.maxConnections, 1, 1_000_000)
	duration("max-lease-ttl", o.maxLeaseTTL, time.Second, 24*time.Hour)
	duration("default-lease-ttl", o.defaultLeaseTTL, time.Second, o.maxLeaseTTL)
	duration("max-lease-lifetime", o.maxLeaseLife, o.maxLeaseTTL, 720*time.Hour)
	duration("lease-startup-hold", o.startupHold, 0, 24*time.Hour)
	duration("cooldown-window", o.cooldownWindow, time.Second, 24*time.Hour)
	duration("max-cooldown", o.maxCooldown, time.Second, 720*time.Hour)
	if u, err := url.Parse(o.gatewayURL); o.gatewayURL != "" &&
		(err != nil || (u.Scheme != "http" && u.Scheme != "https") ||
			u.Port() == "" || o.gatewayURL != u.Scheme+"://"+u.Host) {
		errs = append(errs,
			errors.New("--gateway-url must be http://host:port or https://host:port, without credentials or a path"))
	}
	if _, err := o.leaseStore.build(); err != nil {
		errs = append(errs, err)
	}
	number("max-leases", o.maxLeases, 1, 10_000_000)
	number("max-cooldowns", o.maxCooldowns, 1, 10_000_000)
	oneOf("lease-prefer", o.leasePrefer, "latency", "rotation")
	number("log-level", o.logLevel, 0, 5)
	oneOf("log-format", o.logFormat, "json", "console")
	if _, err := o.externalNetworks(); err != nil {
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
