package egressgateway

import (
	"flag"
	"fmt"
	"net/netip"
	"strings"
)

// Wiring holds the flags that connect a gateway to the rest of the installation on its host. Each
// field is the value of the flag with the same name, and can be empty.
type Wiring struct {
	API               string
	Listen            string
	MetricsListen     string
	TLSListen         string
	TLSCertFile       string
	TLSKeyFile        string
	SiteCAFile        string
	AllowDestinations []netip.Prefix
}

// Args returns the gateway's arguments, both for the program and for Embedded. They give open
// connections two seconds to finish when the gateway stops.
func (w Wiring) Args() []string {
	var destinations []string
	for _, prefix := range w.AllowDestinations {
		destinations = append(destinations, prefix.String())
	}

	args := []string{"--drain-timeout=2s", "--request-drain-timeout=0s"}
	add := func(name, value string) {
		if value != "" {
			args = append(args, "--"+name+"="+value)
		}
	}
	add("api", w.API)
	add("listen", w.Listen)
	add("metrics-listen", w.MetricsListen)
	add("tls-listen", w.TLSListen)
	add("tls-cert-file", w.TLSCertFile)
	add("tls-key-file", w.TLSKeyFile)
	add("site-ca-file", w.SiteCAFile)
	add("allow-destinations", strings.Join(destinations, ","))
	return args
}

// Tuning holds the flags that a user adds to an embedded gateway: limits, timeouts and the access
// log. The zero value adds nothing.
type Tuning struct {
	// Args are appended to the gateway's command-line arguments that Wiring.Args returns.
	Args []string
	// AccessLog says that Args turn the access log on.
	AccessLog bool
}

// ParseTuning checks a user's arguments. It rejects addresses and files, because the embedding
// program depends on its own choice of them.
func ParseTuning(args []string) (Tuning, error) {
	var o options
	tunable := flag.NewFlagSet("egress-gateway", flag.ContinueOnError)
	o.addTuningFlags(tunable)
	err := parseFlags(tunable, args)
	if err != nil {
		var names []string
		tunable.VisitAll(func(f *flag.Flag) { names = append(names, "--"+f.Name) })
		return Tuning{}, fmt.Errorf("%w; an embedded gateway takes only %s", err, strings.Join(names, ", "))
	}
	return Tuning{Args: args, AccessLog: o.accessLog}, o.checkTuning()
}
