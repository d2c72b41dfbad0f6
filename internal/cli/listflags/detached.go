package listflags

import (
	"os"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/input/importer"
)

// envDetachedProxy carries the value of --proxy to the process that --detach starts, whose
// arguments ps shows for as long as it runs. Passing --proxy env instead would make --save store
// that word in place of the URL.
const envDetachedProxy = "EGRESS_LIST_DETACHED_PROXY"

// MoveProxyToEnvironment returns args without --proxy, and the variables that take its place.
func MoveProxyToEnvironment(args []string) (rest, variables []string) {
	for i := 0; i < len(args); i++ {
		name, value, hasValue := strings.Cut(args[i], "=")
		if name != "--"+importer.ProxyFlag {
			rest = append(rest, args[i])
			continue
		}

		if !hasValue && i+1 < len(args) {
			i++
			value = args[i]
		}
		variables = append(variables, envDetachedProxy+"="+value)
	}
	return rest, variables
}

// TakeProxyFromEnvironment undoes MoveProxyToEnvironment in the detached process.
func (in *Flags) TakeProxyFromEnvironment() error {
	value, moved := os.LookupEnv(envDetachedProxy)
	if !moved {
		return nil
	}
	return in.set.Set(importer.ProxyFlag, value)
}
