package ban

import (
	"cmp"
	"context"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/proxylist"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

var plainName = regexp.MustCompile(`^[\w./-]*$`)

// withoutCredentials replaces a proxy's URL or a line of a list with its HOST:PORT. Messages can
// quote the result, but not args.
func withoutCredentials(args []string) ([]string, error) {
	if len(args) == 0 || plainName.MatchString(args[0]) || net.ParseIP(args[0]) != nil {
		return args, nil
	}

	entry, err := proxylist.ParseProxy(args[0])
	if err != nil {
		return nil,
			exit.Usagef("the argument must be a proxy's name, HOST:PORT or URL, a line of its list, or an exit address")
	}
	return []string{net.JoinHostPort(entry.Host, strconv.Itoa(int(entry.Port)))}, nil
}

// fullName returns namespace/name for a proxy or an exit address. A full name is not looked up,
// because a pool may already have replaced that proxy.
func fullName(ctx context.Context, in *factory.Installation, c *factory.API, arg string) (string, error) {
	if namespace, name, _ := strings.Cut(arg, "/"); namespace != "" && name != "" && !strings.Contains(name, "/") {
		return arg, nil
	}

	proxies, err := proxiesNamed(ctx, in, c, arg)
	if err != nil {
		return "", err
	}
	if len(proxies) > 1 {
		return "", exit.Usagef("%d proxies have the address %s; name the session's proxy as namespace/name",
			len(proxies), arg)
	}
	return proxies[0].Namespace + "/" + proxies[0].Name, nil
}

// proxiesNamed returns the proxy with a name, or all with an exit address or a host and port. Where
// the exit is unknown, the address that clients connect to stands for it.
func proxiesNamed(ctx context.Context, in *factory.Installation, c *factory.API, arg string) ([]client.Proxy, error) {
	proxies, err := factory.Collect(c.Proxies(ctx, client.ListOptions{Namespace: in.Namespace(), PageSize: 1000}))
	if err != nil {
		return nil, err
	}

	proxies = slices.DeleteFunc(proxies, func(p client.Proxy) bool {
		names := []string{
			cmp.Or(p.ExitAddress, p.IP), diagnosis.ProxyAddress(&p),
			p.Namespace + "/" + p.Name, in.DisplayName(p.Namespace, p.Name),
		}
		return arg == "" || !slices.Contains(names, arg)
	})
	if len(proxies) == 0 {
		return nil, exit.NotFoundf("no proxy has the name or the address %q; epx get proxies lists them", arg)
	}
	return proxies, nil
}
