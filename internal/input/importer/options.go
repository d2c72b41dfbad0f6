package importer

import (
	"io"
	"maps"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/proxylist"
)

// These variables keep a list's URL, the Authorization header of its download, and its user:pass
// off the command line.
const (
	EnvURL           = "EGRESS_LIST_URL"
	EnvAuthorization = "EGRESS_LIST_AUTHORIZATION"
	EnvCredentials   = "EGRESS_LIST_CREDENTIALS"
)

const (
	// maxSourceLength keeps the names of objects within 63 characters.
	maxSourceLength = 40
	// These are the limits of the Proxy's schema.
	maxAttributes = 32
	maxLeases     = 1_000_000

	minRefresh, maxRefresh = time.Second, 30 * 24 * time.Hour
)

type options struct {
	source                            string
	prune, force, dryRun, showSecrets bool
	attrs                             []string
	credentialsFile                   string
	// refresh is 0 unless the import is repeated.
	refresh time.Duration
	// The list is at url, to which authorization is sent, or else in file.
	file, url, authorization string
	// proxy, unless it is nil, takes the place of the list.
	proxy *proxylist.Entry
	// hasProxyFlag says that the command has ProxyFlag.
	hasProxyFlag bool
	// lastList is nil unless the last good download is kept.
	lastList LastList
	// spares, unless it is nil, reports whether a Proxy that is not in the list stays despite prune.
	spares func(name string) bool
	list   proxylist.Options
	// settings apply to every Proxy.
	settings settings
	// given reports whether the user has set a flag. It is nil for a saved import.
	given func(flag string) bool
}

func (o *options) register(f *pflag.FlagSet) {
	f.StringVar(&o.source, "source", "",
		"`NAME` of the list, such as the vendor's; labels its Proxies and Secrets and limits --prune to them")
	f.BoolVar(&o.prune, "prune", false, "delete the source's Proxies that are not in the list, and its unused Secrets")
	f.BoolVar(&o.force, "force", false,
		"drop or change an attribute that a Budget selects, and prune even more than half of the source's Proxies, or after a download that may have been cut off")
	f.BoolVar(&o.dryRun, "dry-run", false,
		"show the changes without making them; with -o json or yaml, print the parsed entries without a cluster")
	f.BoolVar(&o.showSecrets, "show-secrets", false, "include passwords in the output of --dry-run -o json or yaml")
	f.StringArrayVar(&o.attrs, "attr", nil,
		"attribute `KEY=VALUE` for every Proxy; overrides the list; can be repeated")
	f.DurationVar(&o.refresh, "refresh", 0,
		"make epx up repeat this import at this interval, and sooner if none of its proxies is healthy")
	o.registerReading(f)
}

// registerParsing adds the flags that every command with a list has.
func (o *options) registerParsing(f *pflag.FlagSet) {
	o.given = f.Changed
	f.StringVar((*string)(&o.list.Format), "format", string(proxylist.Auto),
		"`FORMAT` of the list: "+strings.Join(proxylist.Formats(), ", "))
	f.StringSliceVar(&o.list.Columns, "columns", nil,
		"column `NAMES` in place of a header, such as host,port,user,pass,country; - skips one")
	f.StringVar(&o.list.Scheme, "scheme", "",
		"`SCHEME` of entries that name none or several: http (default), https or socks5")
	f.StringVar(&o.credentialsFile, "credentials-file", "",
		"`FILE` with user:pass for entries without credentials; overrides "+EnvCredentials)
}

// registerReading adds the flags of the commands that make Proxies of a list.
func (o *options) registerReading(f *pflag.FlagSet) {
	o.registerParsing(f)
	f.BoolVar(&o.list.SkipInvalid, "skip-invalid", false, "leave out the list's invalid entries with a warning")
	f.Int32Var(&o.settings.MaxLeases, "max-concurrent-leases", 0,
		"maximum `NUMBER` of concurrent leases on each Proxy (default: no limit)")
	f.BoolVar(&o.settings.Rotating, "rotating", false,
		"state that each connection gets a new address; implies no sessions, and probes every 5m by default")
	o.settings.Pricing.Register(f)
	f.StringVar(&o.settings.ProbeURL, "probe-url", "",
		"`URL` that health checks fetch through each entry (default "+v1alpha1.DefaultProbeURL+")")
	f.DurationVar(&o.settings.ProbeInterval, "probe-interval", 0,
		"time between health checks, from 1s to 24h (default 30s)")
	f.BoolVar(&o.settings.ObserveExit, "observe-exit", false,
		"learn each exit address and country from --probe-url, which must return the caller's address")
}

// complete checks the flags and loads what they refer to. parseOnly says that the run will only
// print the parsed entries.
func (o *options) complete(parseOnly bool) error {
	s := &o.settings
	o.list.Format, o.list.Scheme = proxylist.Format(strings.ToLower(string(o.list.Format))), strings.ToLower(o.list.Scheme)
	switch {
	case o.source == "" && !parseOnly:
		return invalidf("--source is required: name the list, as in --source acme")
	case o.source != "" && (len(o.source) > maxSourceLength || len(validation.IsDNS1123Label(o.source)) > 0):
		return invalidf("--source must have at most %d lower-case letters, digits and hyphens, and start and end with a letter or digit",
			maxSourceLength)
	case !slices.Contains(proxylist.Formats(), string(o.list.Format)):
		return invalidf("--format must be one of %s", strings.Join(proxylist.Formats(), ", "))
	case o.list.Scheme != "" && !slices.Contains(proxylist.Schemes(), o.list.Scheme):
		return invalidf("--scheme must be one of %s", strings.Join(proxylist.Schemes(), ", "))
	case o.showSecrets && !parseOnly:
		return invalidf("--show-secrets needs --dry-run and -o json or -o yaml")
	case o.given("refresh") && (o.refresh < minRefresh || o.refresh > maxRefresh):
		return invalidf("--refresh must be from 1s to 720h")
	case s.MaxLeases < 0 || s.MaxLeases > maxLeases:
		return invalidf("--max-concurrent-leases must be from 1 to %d, or 0 for no limit", maxLeases)
	case o.given("probe-interval") && (s.ProbeInterval < time.Second || s.ProbeInterval > 24*time.Hour):
		return invalidf("--probe-interval must be from 1s to 24h")
	case s.ProbeURL != "" && !IsProbeURL(s.ProbeURL):
		return invalidf("--probe-url must be an http or https URL without credentials or a fragment")
	case s.ObserveExit && s.Rotating:
		return invalidf("--observe-exit cannot be combined with --rotating, because a rotating proxy has many exits")
	case s.ObserveExit && s.ProbeURL == "":
		return invalidf("--observe-exit needs a --probe-url that returns the caller's address")
	}

	if err := proxylist.CheckColumns(o.list.Columns); err != nil {
		return invalidf("--columns: %w", err)
	}
	if err := o.parseAttributes(); err != nil {
		return err
	}
	return o.loadCredentials()
}

// IsProbeURL reports whether text is an http or https URL without credentials or a fragment.
func IsProbeURL(text string) bool {
	u, err := url.Parse(text)
	return err == nil && isHTTP(u) && u.User == nil && !strings.Contains(text, "#")
}

func (o *options) parseAttributes() error {
	attributes := map[string]string{}
	for _, attr := range o.attrs {
		key, value, found := strings.Cut(attr, "=")
		_, repeated := attributes[key]
		switch {
		case !found || len(validation.IsQualifiedName(key)) > 0 || len(validation.IsValidLabelValue(value)) > 0:
			return invalidf("--attr %q must be one KEY=VALUE, each of at most 63 letters, digits, '-', '_' and '.'",
				attr)
		case key == attributeSource:
			return invalidf("--attr cannot set %s; use --source", attributeSource)
		case repeated:
			return invalidf("--attr sets %s twice", key)
		}
		attributes[key] = value
	}

	o.settings.Attributes = attributes
	return nil
}

func (o *options) loadCredentials() error {
	origin, text := EnvCredentials, os.Getenv(EnvCredentials)
	if o.credentialsFile != "" {
		origin = "--credentials-file"
		f, err := os.Open(o.credentialsFile)
		if err != nil {
			return invalidf("%s: %w", origin, withoutPath(err))
		}
		defer func() { _ = f.Close() }()

		data, err := io.ReadAll(io.LimitReader(f, proxylist.MaxLoginBytes))
		if err != nil {
			return invalidf("%s: %w", origin, withoutPath(err))
		}
		text = string(data)
	} else if text == "" {
		return nil
	}

	username, password, err := proxylist.ParseLogin([]byte(text), o.list.Scheme)
	if err != nil {
		return invalidf("%s: %w", origin, err)
	}
	o.list.Username, o.list.Password = username, password
	return nil
}

// addAttributes gives every entry the attributes of --attr.
func (o *options) addAttributes(entries []proxylist.Entry) error {
	for i := range entries {
		e := &entries[i]
		if e.Attributes == nil {
			e.Attributes = map[string]string{}
		}
		maps.Copy(e.Attributes, o.settings.Attributes)
		delete(e.Attributes, attributeSource)
		if len(e.Attributes) >= maxAttributes {
			return invalidf("entry %d would have more than %d attributes, including %s",
				i+1, maxAttributes, attributeSource)
		}
	}
	return nil
}
