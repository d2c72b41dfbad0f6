package operator

import (
	"flag"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
)

const about = `The operator creates the egress proxies that Proxy objects describe, probes them, replaces the ones that fail, and leases
them to crawlers over HTTP.

Usage: operator [flags]

It needs a Kubernetes cluster with the CRDs installed, which it finds through KUBECONFIG, ~/.kube/config or the Pod's service
account, and a providers file. DISCOVERY_TOKEN sets the token of the HTTP API. Every flag can also be set by an environment
variable, such as EPX_LOG_LEVEL for --log-level; the flag takes precedence.
`

// flagGroup is a set of flags that form one section of --help and of the reference documentation.
type flagGroup struct {
	title string
	*flag.FlagSet
}

// flags returns the flags of all groups as one set. The set prints nothing: its caller reports
// errors and help.
func (o *Options) flags() *flag.FlagSet {
	all := flag.NewFlagSet("operator", flag.ContinueOnError)
	all.SetOutput(io.Discard)
	for _, g := range o.groups() {
		g.VisitAll(func(f *flag.Flag) { all.Var(f.Value, f.Name, f.Usage) })
	}
	return all
}

func printHelp(out io.Writer) {
	fmt.Fprint(out, about)
	for _, g := range new(Options).groups() {
		fmt.Fprintf(out, "\n%s:\n", g.title)
		g.VisitAll(func(f *flag.Flag) {
			kind, usage := flag.UnquoteUsage(f)
			line := strings.TrimSpace("--" + f.Name + " " + kind)
			if f.DefValue != "" && f.DefValue != "false" {
				line += " (default " + f.DefValue + ")"
			}
			fmt.Fprintf(out, "  %s\n      %s\n", line, usage)
		})
	}
}

// groups defines the flags and sets o to their defaults.
func (o *Options) groups() (groups []flagGroup) {
	group := func(title string) *flag.FlagSet {
		groups = append(groups, flagGroup{title, flag.NewFlagSet(title, flag.ContinueOnError)})
		return groups[len(groups)-1].FlagSet
	}

	f := group("General")
	f.StringVar(&o.providersConfig, "providers-config", "/etc/proxy-operator/providers.yaml",
		"The `file` that configures the providers. It is reloaded when it changes.")
	f.StringVar(&o.namespace, "namespace", "",
		"Watch only this `namespace`. By default the operator watches all of them.")
	f.StringVar(&o.installationID, "installation-id", "",
		"The `ID` in the ownership labels of this installation's instances: 1 to 63 characters of a-z, 0-9 and '-'. "+
			"By default it is derived from the cluster, --leader-election-namespace and --leader-election-id. It must not change while instances exist.")
	f.BoolVar(&o.version, "version", false, "Print the version and exit.")

	f = group("HTTP API")
	f.StringVar(&o.discoveryAddress, "discovery-bind-address", ":8090",
		"The `address` of the discovery and lease API. Without a token, the default is "+openAPIAddress+".")
	f.StringVar(&o.discoveryCert, "discovery-tls-cert-file", "",
		"Serve the API over HTTPS with the certificate chain in this `file`. It is reloaded when it changes.")
	f.StringVar(&o.discoveryKey, "discovery-tls-key-file", "",
		"The `file` with the private key for --discovery-tls-cert-file.")
	f.StringVar(&o.gatewayURL, "gateway-url", "",
		"The `URL` at which clients reach the gateway, which /v1/access returns. Gateways are served only if GATEWAY_TOKEN is set.")
	f.BoolVar(&o.requireAuth, "require-auth", false,
		"Exit at startup if the API has no token from DISCOVERY_TOKEN or --token-file.")
	f.StringVar(&o.tokenFile, "token-file", "",
		"The `file` that lists principals with their tokens, namespaces and selectors. It is reloaded when it changes.")
	f.StringVar(&o.teamsFile, "teams-file", "",
		"The `file` that the chart writes from teams.entries. It is reloaded when it changes. The teams' tokens are derived from TEAMS_KEY.")
	f.IntVar(&o.maxConnections, "discovery-max-connections", 4096,
		"Maximum number of open connections to the API (1 to 1000000).")

	o.inspection.register(group("Inspection"))

	f = group("Leases")
	f.DurationVar(&o.defaultLeaseTTL, "default-lease-ttl", 300*time.Second,
		"Duration of a lease whose request sets none (1s to --max-lease-ttl).")
	f.DurationVar(&o.maxLeaseTTL, "max-lease-ttl", time.Hour,
		"Maximum duration that a lease request can set (1s to 24h).")
	f.DurationVar(&o.maxLeaseLife, "max-lease-lifetime", 24*time.Hour,
		"Maximum lifetime of a lease, including renewals (--max-lease-ttl to 720h).")
	f.DurationVar(&o.startupHold, "lease-startup-hold", 0,
		"How long a new leader grants no leases on capped proxies, because clients may still hold leases from its predecessor (0s to 24h). "+
			"With at least --max-lease-ttl, a restart or failover never exceeds a cap. With a lease store, it applies only if the store is empty or cannot be loaded.")
	f.DurationVar(&o.cooldownWindow, "cooldown-window", 10*time.Minute,
		"How long a proxy stays in cooldown for a target after a banned or rate_limited report (1s to 24h).")
	f.DurationVar(&o.maxCooldown, "max-cooldown", 24*time.Hour,
		"Longest cooldown that a report can ask for with cooldownSeconds; longer ones are shortened to it (1s to 720h).")
	f.StringVar(&o.leasePrefer, "lease-prefer", "latency",
		"The `order` among equally loaded proxies: latency picks the fastest, and rotation takes turns.")
	f.IntVar(&o.maxLeases, "max-leases", lease.DefaultMaxLive,
		"Maximum number of active leases and sessions; further requests get 503. With several principals, each gets a share (1 to 10000000).")
	f.IntVar(&o.maxCooldowns, "max-cooldowns", lease.DefaultMaxCooldowns,
		"Maximum number of cooldowns for single targets; a further one applies to all targets or, with several principals, displaces one of the largest holder. "+
			"A report makes one for the proxy and one for each known exit (1 to 10000000).")

	f = group("Lease store")
	f.StringVar(&o.leaseStore.url, "lease-store", memoryStore,
		"Where leases, sessions, cooldowns, usage and the spending of Budgets are kept, as a `URL`: memory (lost at a restart, except that a Budget resumes from its status), "+
			"file:///path (one replica), or valkey://[user@]host[:port][/database] (valkeys:// for TLS). "+
			"With ?sentinel=NAME, the hosts are a comma-separated list of Sentinels.")
	f.StringVar(&o.leaseStore.passwordFile, "lease-store-password-file", "",
		"The `file` with the Valkey password, read for each new connection. LEASE_STORE_PASSWORD is the alternative.")
	f.StringVar(&o.leaseStore.caFile, "lease-store-ca-file", "",
		"The `file` with the PEM certificates that verify a valkeys:// server. The default is the system's roots.")

	f = group("Provisioning")
	f.IntVar(&o.workers, "max-concurrent-reconciles", 10,
		"Number of Proxies that are reconciled in parallel (1 to 1000).")
	f.DurationVar(&o.provisioningPoll, "provisioning-poll", 10*time.Second,
		"Maximum interval between polls of an instance that is starting (1s to 10m).")
	f.DurationVar(&o.deletionPoll, "deletion-poll", 10*time.Second,
		"Maximum interval between polls of an instance that is being deleted (1s to 10m).")
	f.DurationVar(&o.driftPoll, "drift-poll", 60*time.Second,
		"Interval at which each provider's instances are listed to detect drift (1s to 1h).")
	f.DurationVar(&o.quotaRetry, "quota-retry", 5*time.Minute,
		"Delay before a creation is retried after a quota error (1s to 24h).")
	f.DurationVar(&o.provisioningTimeout, "provisioning-timeout", 15*time.Minute,
		"How long an instance may take to start before the attempt is abandoned (1m to 24h).")
	f.DurationVar(&o.drainTimeout, "drain-timeout", 2*time.Minute,
		"How long a replacement or deletion waits for the proxy's leases and gateway connections to end (0s to 24h).")
	f.StringVar(&o.maxReplacing, "max-replacing", "10%",
		"How many running instances of a provider are replaced at once in each namespace, as a `number` or a percentage (at least one). Dead instances have a separate limit of the same size. A pool replaces its running members at the pace of its spec.strategy instead.")

	f = group("Providers")
	f.DurationVar(&o.callTimeout, "provider-call-timeout", 30*time.Second,
		"Timeout of one call to a backend (1s to 10m).")
	f.DurationVar(&o.skewAllowance, "clock-skew-allowance", 5*time.Second,
		"Largest difference to allow for between the clocks of two replicas (0s to 10m). The local provider ignores it.")
	f.DurationVar(&o.checkInterval, "provider-check-interval", time.Minute,
		"Interval between health checks of the providers' backends (1s to 1h).")
	f.DurationVar(&o.reportInterval, "provider-health-report-interval", 10*time.Minute,
		"Interval at which a ProviderHealth is refreshed while nothing changes (1s to 24h).")

	f = group("Health probes")
	f.IntVar(&o.healthWorkers, "health-workers", 64,
		"Number of probes that run in parallel, not counting those that have taken over a second (1 to 10000).")
	f.StringVar(&o.judgeURL, "judge-url", "",
		"An http or https control `URL`, fetched without a proxy when over half of the proxies that probe one URL fail. "+
			"While it fails too, no proxy becomes Unhealthy or is replaced for being so.")
	f.DurationVar(&o.healthTick, "health-tick", time.Second,
		"Interval at which the operator starts the probes that are due (100ms to 1m).")
	f.DurationVar(&o.minReportInterval, "min-report-interval", 60*time.Second,
		"Minimum interval between status updates for a new failure reason (1s to 1h). Latency updates wait ten times as long.")
	f.StringVar(&o.externalAllow, "external-allow-cidrs", "",
		"Comma-separated `CIDRs` of loopback, link-local or metadata addresses that External proxies may use. Such addresses are rejected by default.")

	f = group("Garbage collection")
	f.DurationVar(&o.gcInterval, "gc-interval", 10*time.Minute,
		"Interval between sweeps for orphaned instances (10s to 24h).")
	f.DurationVar(&o.gcMinAge, "gc-min-age", 10*time.Minute,
		"Minimum age at which an instance can count as an orphan (1m to 24h).")
	f.BoolVar(&o.gcDryRun, "gc-dry-run", false, "Log orphaned instances without deleting them.")
	f.BoolVar(&o.gcAllowNamespaced, "gc-allow-namespaced", false,
		"Collect orphans even with --namespace. Only instances labelled with that namespace are deleted.")
	f.StringVar(&o.gcApprove, "gc-approve", "",
		"Delete exactly the set of orphans with this `digest`, which the orphan breaker is holding back.")

	f = group("Leader election")
	f.BoolVar(&o.leaderElect, "leader-elect", false,
		"Change instances and lease capped proxies only while holding the election Lease. Required with more than one replica.")
	f.StringVar(&o.leaderID, "leader-election-id", "egress-proxies-operator",
		"The `name` of the election Lease. Changing it changes the default --installation-id.")
	f.StringVar(&o.leaderNS, "leader-election-namespace", "",
		"The `namespace` of the election Lease, by default the operator's own. Changing it changes the default --installation-id.")
	f.DurationVar(&o.leaseDuration, "leader-election-lease-duration", 15*time.Second,
		"Maximum time from the leader's last renewal until a standby takes over (5s to 5m). The leader is cut off after four fifths of it.")
	f.StringVar(&o.podName, "pod-name", "",
		"The `name` of the operator's Pod. If set, the leader labels its Pod with crawl.example.com/leader=<leader-election-id> for a Service to select. "+
			"This requires permission to list and patch Pods in --pod-namespace.")
	f.StringVar(&o.podNS, "pod-namespace", "",
		"The `namespace` of the operator's Pod. The default is that of the service account, or else --leader-election-namespace.")

	f = group("Metrics, logs and traces")
	f.StringVar(&o.metricsAddress, "metrics-bind-address", ":8443",
		"The `address` of the metrics endpoint. 0 disables it.")
	f.BoolVar(&o.metricsSecure, "metrics-secure", true,
		"Serve metrics over HTTPS and require RBAC permission to get /metrics. If false, serve them over HTTP without authentication.")
	f.StringVar(&o.metricsCerts, "metrics-cert-dir", "",
		"The `directory` with tls.crt and tls.key for the metrics endpoint, reloaded when they change. The default is a self-signed certificate.")
	f.StringVar(&o.probesAddress, "health-probe-bind-address", ":8081",
		"The `address` of /healthz and /readyz. 0 disables them.")
	f.StringVar(&o.pprofAddress, "pprof-bind-address", "0",
		"The `address` of Go's profiles under /debug/pprof/, served without authentication. 0 disables them.")
	f.IntVar(&o.logLevel, "log-level", 0,
		"Log verbosity: 0 for notable events, 1 for each operation, 2 for details, and 5 for the requests and responses of Compute Engine.")
	f.StringVar(&o.logFormat, "log-format", "json", "The `format` of log lines: json or console.")
	f.BoolVar(&o.traceProbes, "trace-health-probes", false,
		"Trace every probe when the OTEL_* variables enable tracing. This can produce thousands of traces a minute.")
	f.BoolVar(&o.gcpPayloads, "gcp-wire-log-full-payloads", false,
		"At --log-level 5, also log the bodies of Compute Engine requests and responses, without instance metadata.")
	return groups
}
