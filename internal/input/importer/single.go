package importer

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/input/proxylist"
)

const (
	// ProxyFlag gives epx run and epx serve one proxy in place of a list.
	ProxyFlag = "proxy"
	// EnvProxy holds the URL of that proxy if the flag's value is "env".
	EnvProxy = "EGRESS_LIST_PROXY"
)

// ReadProxyArgument returns the proxy that a flag on the command line names, and warns on stderr if
// the argument has credentials. The scheme of the result can be empty. Errors are like those of
// Import.Run, and quote nothing of the value.
func ReadProxyArgument(flag, value string, stderr io.Writer) (proxylist.Entry, error) {
	e, err := readProxy(flag, value)
	// A user name without a password is an API key.
	if err == nil && value != fromEnvironment && e.Username != "" {
		fmt.Fprintf(stderr,
			"Warning: ps shows the credentials in --%s to every user of this host. Put the URL into %s and pass --%[1]s env.\n",
			flag, EnvProxy)
	}
	return e, err
}

func readProxy(flag, value string) (proxylist.Entry, error) {
	origin := "--" + flag
	if value == fromEnvironment {
		value = os.Getenv(EnvProxy)
		if strings.TrimSpace(value) == "" {
			return proxylist.Entry{}, invalidf("%s env needs the proxy's URL in %s", origin, EnvProxy)
		}
		origin += " env: " + EnvProxy
	}

	e, err := proxylist.ParseProxy(value)
	if err != nil && flag == ProxyFlag && isFile(value) {
		return proxylist.Entry{},
			invalidf("%s takes one proxy, but this is the name of a file; pass a list with --proxies", origin)
	}
	if err != nil {
		return proxylist.Entry{}, invalidf("%s: %w", origin, err)
	}
	return e, nil
}

func isFile(path string) bool {
	info, err := os.Stat(path) //nolint:gosec // the user names a file of their own, and it is not opened
	return err == nil && !info.IsDir()
}

// singleEntry returns the list that consists of o.proxy, with the scheme and the credentials that
// other flags supply.
func (o *options) singleEntry() ([]proxylist.Entry, error) {
	e := *o.proxy
	e.Scheme = cmp.Or(e.Scheme, o.list.Scheme, "http")
	if e.Username == "" {
		e.Username = o.list.Username
		e.Password = o.list.Password
	}

	if err := proxylist.CheckCredentials(e.Scheme, e.Username, e.Password); err != nil {
		return nil, invalidf("--%s: %w", ProxyFlag, err)
	}
	return []proxylist.Entry{e}, nil
}
