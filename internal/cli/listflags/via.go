package listflags

import (
	"cmp"
	"io"
	"os"

	"github.com/spf13/pflag"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/proxylist"
)

// viaFlags name the proxy through which all other proxies are reached.
type viaFlags struct {
	// urls has several only by mistake, as an attempt at a longer chain.
	urls            []string
	credentialsFile string
}

func (v *viaFlags) register(f *pflag.FlagSet) {
	f.StringArrayVar(&v.urls, "via", nil, "reach the proxies through the HTTP, HTTPS or SOCKS5 proxy at this `URL`")
	f.StringVar(&v.credentialsFile, "via-credentials-file", "",
		"`FILE` with user:pass for --via; overrides "+upstream.EnvViaCredentials)
}

func (v *viaFlags) given() bool { return len(v.urls) > 0 || v.credentialsFile != "" }

// read returns nil without --via. Its errors quote neither flag, because either can hold a password
// by mistake.
func (v *viaFlags) read(stdin io.Reader) (*upstream.Via, error) {
	switch {
	case !v.given():
		return nil, nil
	case len(v.urls) == 0:
		return nil, exit.Usagef("--via-credentials-file needs --via")
	case len(v.urls) > 1:
		return nil, exit.Usagef("--via can be given only once")
	}

	e, err := proxylist.ParseProxy(v.urls[0])
	if e.Username+e.Password != "" {
		return nil, exit.Usagef("--via must have no credentials, because ps shows them; put user:pass into %s or --via-credentials-file",
			upstream.EnvViaCredentials)
	}
	if err != nil {
		return nil, exit.Usagef("--via must be a URL such as http://HOST:PORT, https://HOST:PORT or socks5://HOST:PORT")
	}

	proxy := proxyspec.Proxy{Scheme: cmp.Or(e.Scheme, "http"), Host: e.Host, Port: uint16(e.Port)} //nolint:gosec // ParseProxy checks the range
	if proxy.Username, proxy.Password, err = v.readLogin(stdin, proxy.Scheme); err != nil {
		return nil, err
	}
	return &upstream.Via{Proxy: proxy}, nil
}

func (v *viaFlags) readLogin(stdin io.Reader, scheme string) (username, password string, err error) {
	origin, login := upstream.EnvViaCredentials, []byte(os.Getenv(upstream.EnvViaCredentials))
	if v.credentialsFile != "" {
		origin = "--via-credentials-file"
		if login, err = cmdline.ReadFile(stdin, v.credentialsFile, proxylist.MaxLoginBytes); err != nil {
			return "", "", exit.Usagef("%s: %w", origin, withoutPath(err))
		}
	} else if len(login) == 0 {
		return "", "", nil
	}

	if username, password, err = proxylist.ParseLogin(login, scheme); err != nil {
		return "", "", exit.Usagef("%s: %w", origin, err)
	}
	return username, password, nil
}
