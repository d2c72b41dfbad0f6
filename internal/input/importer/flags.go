package importer

import (
	"context"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"
)

const (
	// ProxiesFlag names the list of epx run and epx serve. Its value fromEnvironment stands for the
	// URL in EnvURL.
	ProxiesFlag     = "proxies"
	fromEnvironment = "env"
	// ownSource is the source of that list.
	ownSource = "list"
)

// IsPath reports whether a value of ProxiesFlag names a file.
func IsPath(location string) bool {
	return location != "" && location != "-" && location != fromEnvironment && !strings.Contains(location, "://")
}

// Flags are those of the list of epx run and epx serve.
type Flags struct {
	o options
	// locations has several only by mistake. The last would otherwise replace the others without a word.
	locations []string
	// proxies has the values of ProxyFlag, and likewise several only by mistake.
	proxies []string
	// reading has the flags that describe the list.
	reading *pflag.FlagSet
	// staysUp says that the command reads the list again.
	staysUp bool
}

// Register adds the flags to set. --refresh is only for a command that stays up.
func (f *Flags) Register(set *pflag.FlagSet, staysUp bool) {
	f.staysUp = staysUp
	f.o.hasProxyFlag = true
	set.StringArrayVar(&f.locations, ProxiesFlag, nil, "`LIST` of proxies: a file, a URL, or env for $"+EnvURL)
	set.StringArrayVar(&f.proxies, ProxyFlag, nil,
		"`URL` of one proxy, such as http://user:pass@host:port, or env for $"+EnvProxy)
	f.reading = pflag.NewFlagSet("list", pflag.ContinueOnError)
	f.o.registerReading(f.reading)
	if staysUp {
		f.reading.DurationVar(&f.o.refresh, "refresh", 0,
			"download the list again at this interval, and sooner if none of its proxies is healthy (default: never)")
	}
	set.AddFlagSet(f.reading)
}

// KeepLastList makes Open and each refresh save a good download in store, and Open use that copy if
// its download fails.
func (f *Flags) KeepLastList(store LastList) { f.o.lastList = store }

// Given reports whether there is a list or a single proxy.
func (f *Flags) Given() bool { return len(f.locations)+len(f.proxies) > 0 }

// Rotating reports whether the proxies are declared to give each connection a new address.
func (f *Flags) Rotating() bool { return f.o.settings.Rotating }

// Metered reports whether the proxies have a price per GB or per request.
func (f *Flags) Metered() bool { return f.o.settings.Pricing.Metered() }

// CheckUnused rejects a flag that describes a list or a proxy although there is none.
func (f *Flags) CheckUnused() (err error) {
	f.reading.VisitAll(func(flag *pflag.Flag) {
		switch {
		case !flag.Changed || len(f.locations) > 0:
		case slices.Contains([]string{"format", "columns", "skip-invalid", "refresh"}, flag.Name):
			err = invalidf("--%s applies only together with --%s", flag.Name, ProxiesFlag)
		case len(f.proxies) == 0:
			err = invalidf("--%s applies only together with --%s or --%s", flag.Name, ProxiesFlag, ProxyFlag)
		}
	})
	return err
}

// CheckProxyArgument checks ProxyFlag, and warns on stderr if it has credentials. Call it before
// saved flags are added, which ps does not show.
func (f *Flags) CheckProxyArgument(stderr io.Writer) error {
	if len(f.proxies) == 0 {
		return nil
	}
	if err := f.checkOneSource(); err != nil {
		return err
	}
	_, err := ReadProxyArgument(ProxyFlag, f.proxies[0], stderr)
	return err
}

func (f *Flags) checkOneSource() error {
	switch {
	case len(f.locations) > 1:
		return invalidf("--%s can be given only once; join the lists, or declare further proxies in a file for -f",
			ProxiesFlag)
	case len(f.proxies) > 1:
		return invalidf("--%s can be given only once; put several proxies into a file for --%s", ProxyFlag, ProxiesFlag)
	case len(f.locations) > 0 && len(f.proxies) > 0:
		return invalidf("--%s cannot be combined with --%s; add the proxy to the list, or declare it in a file for -f",
			ProxyFlag, ProxiesFlag)
	}
	return nil
}

// Open reads the list or the single proxy, which must be Given, and keeps the objects in memory.
// Its errors are like those of Import.Run.
func (f *Flags) Open(ctx context.Context, stdin io.Reader, stderr io.Writer, namespace string) (*List, error) {
	if err := f.checkOneSource(); err != nil {
		return nil, err
	}

	o, args := &f.o, f.locations
	o.source = ownSource
	o.list.AllowPartial = !f.staysUp // Reading the list again would drop the proxies that are missing.
	switch {
	case len(f.proxies) > 0:
		proxy, err := readProxy(ProxyFlag, f.proxies[0])
		if err != nil {
			return nil, err
		}
		o.proxy = &proxy
	case args[0] == fromEnvironment:
		args = nil
		if strings.TrimSpace(os.Getenv(EnvURL)) == "" {
			return nil, invalidf("--%s %s needs the list's URL in %s", ProxiesFlag, fromEnvironment, EnvURL)
		}
	}

	c, err := o.readFirst(ctx, stdin, stderr, args, false)
	if err != nil {
		return nil, err
	}

	l := &List{
		o:           o,
		namespace:   namespace,
		destination: newMemory(),
		schedule:    schedule{every: o.refresh, watchesFiles: f.staysUp && o.isRepeatable(), last: time.Now()},
	}
	if _, err := l.apply(ctx, c.entries, nil); err != nil {
		return nil, err
	}

	l.skipped = skippedNotice(c.skipped)
	l.outage = c.outage
	if c.outage != nil {
		l.schedule.startFromCopy(time.Now(), c.outage.cause)
	}
	notify(stderr, o.saveLastList(c))
	return l, nil
}

// readFirst checks the flags, and returns the list that args name. Later reads repeat no notices.
func (o *options) readFirst(
	ctx context.Context, stdin io.Reader, stderr io.Writer, args []string, parseOnly bool,
) (content, error) {
	if err := o.complete(parseOnly); err != nil {
		return content{}, err
	}
	if err := o.locate(args); err != nil {
		return content{}, err
	}
	if o.refresh > 0 && !o.isRepeatable() {
		return content{}, invalidf("--refresh needs a URL or an existing file, because the list is read again")
	}

	o.list.Notify = func(text string) { notify(stderr, text) }
	c, err := o.read(ctx, stdin, stderr)
	if err != nil && ctx.Err() == nil {
		c, err = o.fallBack(err)
	}
	o.list.Notify = func(string) {}
	if err != nil {
		return content{}, err
	}
	if err := o.addAttributes(c.entries); err != nil {
		return content{}, err
	}

	notify(stderr, skippedNotice(c.skipped))
	notify(stderr, countryNotice(c.entries))
	if !o.settings.Rotating {
		notify(stderr, rotatingNotice(c.entries))
	}
	return c, nil
}

// HideVariables removes the variables of a list from the environment, so that a command does not
// inherit its secrets.
func HideVariables() error {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(strings.ToUpper(name), "EGRESS_LIST_") {
			if err := os.Unsetenv(name); err != nil {
				return err
			}
		}
	}
	return nil
}
