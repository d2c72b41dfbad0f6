package route

import (
	"cmp"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

// EnvSelector has the attributes and the namespace of the run whose command has started this
// process, as they are written in a user name.
const EnvSelector = "EGRESS_RUN_SELECTOR"

// Inherit adds the selector of EnvSelector. The flags win where both have the same key.
func (r *Flags) Inherit() error {
	own, err := r.Selector()
	text := os.Getenv(EnvSelector)
	if err != nil || text == "" {
		return err
	}

	inherited := cmdline.Attributes{}
	for pair := range strings.SplitSeq(text, ",") {
		if namespace, is := strings.CutPrefix(pair, "namespace="); is {
			r.inheritedNamespace = namespace
		} else if inherited.Set(strings.TrimPrefix(pair, "attr.")) != nil {
			return exit.Usagef("%s is not the selector that epx run has set; unset it", EnvSelector)
		}
	}

	maps.Copy(inherited, own)
	r.Attributes = inherited
	return nil
}

// Bequeath sets EnvSelector for the command of a run. The namespace can be empty.
func (r *Flags) Bequeath(namespace string) error {
	return os.Setenv(EnvSelector, strings.Join(r.selectorParameters(namespace), ","))
}

// selectorParameters returns the parameters of the user name that select proxies. Selector must have
// been called.
func (r *Flags) selectorParameters(namespace string) (out []string) {
	for _, key := range slices.Sorted(maps.Keys(r.Attributes)) {
		out = append(out, gatewayapi.AttributeKey(key)+"="+r.Attributes[key])
	}
	if namespace = cmp.Or(namespace, r.inheritedNamespace); namespace != "" {
		out = append(out, "namespace="+namespace)
	}
	return out
}
