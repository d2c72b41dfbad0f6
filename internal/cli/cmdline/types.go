package cmdline

import (
	"errors"
	"net/netip"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
)

// Attributes is a repeatable flag of the form KEY=VALUE.
type Attributes map[string]string

// String implements pflag.Value.
func (a *Attributes) String() string { return output.Pairs(*a) }

// Type implements pflag.Value.
func (a *Attributes) Type() string { return "KEY=VALUE" }

// Set implements pflag.Value.
func (a *Attributes) Set(text string) error {
	if *a == nil {
		*a = Attributes{}
	}
	for pair := range strings.SplitSeq(text, ",") {
		key, value, ok := strings.Cut(pair, "=")
		earlier, repeated := (*a)[key]
		switch {
		case !ok:
			return errors.New("use the form KEY=VALUE, as in country=de")
		case len(validation.IsQualifiedName(key)) > 0 || len(validation.IsValidLabelValue(value)) > 0:
			return errors.New("keys and values are at most 63 letters, digits and characters of -_. and begin and end with a letter or digit")
		case repeated && earlier != value:
			return errors.New("a key can have only one value")
		}
		(*a)[key] = value
	}
	return nil
}

// Address is a flag of the form IP:PORT. Without an IP address it means all of them.
type Address struct{ netip.AddrPort }

// Type implements pflag.Value.
func (a *Address) Type() string { return "ADDRESS" }

// String implements pflag.Value.
func (a *Address) String() string {
	if !a.IsValid() {
		return ""
	}
	return a.AddrPort.String()
}

// Set implements pflag.Value.
func (a *Address) Set(text string) (err error) {
	if strings.HasPrefix(text, ":") {
		text = "0.0.0.0" + text
	} else if port, ok := strings.CutPrefix(text, "localhost:"); ok {
		text = "127.0.0.1:" + port
	}

	if a.AddrPort, err = netip.ParseAddrPort(text); err != nil {
		return errors.New("use the form IP:PORT, as in 127.0.0.1:3180")
	}
	return nil
}
