package proxy

import (
	"encoding/base64"
	"fmt"
	"regexp"
	"strings"

	"k8s.io/utils/ptr"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// Names of the variables that a cloud-init template may use.
const (
	varPort     = "PROXY_PORT"
	varUsername = "PROXY_USERNAME"
	varPassword = "PROXY_PASSWORD"
	varTLSCert  = "PROXY_TLS_CERT"
	varTLSKey   = "PROXY_TLS_KEY"
)

var (
	variable  = regexp.MustCompile(`\$?\$\{(PROXY_PORT|PROXY_USERNAME|PROXY_PASSWORD|PROXY_TLS_CERT|PROXY_TLS_KEY)\}`)
	safeValue = regexp.MustCompile(`^[A-Za-z0-9._~-]{1,128}$`)
)

// render substitutes values for the variables in a cloud-init template. `$${PROXY_PORT}` yields a
// literal `${PROXY_PORT}`, and unknown `${…}` expressions are left alone. used holds the values that the
// template refers to. A value with characters that are special to a shell or to YAML is rejected rather
// than quoted, because no quoting works for both. Errors name the variable, never its value.
//
// The TLS variables expand to the base64 encoding of pair, or to nothing if pair is nil, so that
// one template works with and without TLS. They are not included in used.
func render(
	template string, values map[string]string, pair *provider.KeyPair,
) (out string, used map[string]string, err error) {
	used = map[string]string{}
	encoded := encodePair(pair)
	delivered := map[string]bool{}
	out = variable.ReplaceAllStringFunc(template, func(m string) string {
		if strings.HasPrefix(m, "$$") {
			return m[1:]
		}

		name := m[2 : len(m)-1]
		if value, ok := encoded[name]; ok {
			delivered[name] = true
			return value
		}

		value, ok := values[name]
		switch {
		case err != nil:
		case !ok:
			err = fmt.Errorf("the cloud-init template uses ${%s}, but spec.auth is not set; set spec.auth or remove the variable", name)
		case !safeValue.MatchString(value):
			err = fmt.Errorf("the value of ${%s} cannot be inserted into the cloud-init template because it does not match %s; change it in the spec.auth Secret",
				name, safeValue)
		}

		used[name] = value
		return value
	})

	if err != nil {
		return "", nil, err
	}
	if pair != nil && template != "" && len(delivered) < len(encoded) {
		return "", nil,
			fmt.Errorf("spec.tls is set, but the cloud-init template does not use both ${%s} and ${%s}, as the built-in user-data-v2 does",
				varTLSCert, varTLSKey)
	}
	return out, used, nil
}

func encodePair(pair *provider.KeyPair) map[string]string {
	given := ptr.Deref(pair, provider.KeyPair{})
	return map[string]string{
		varTLSCert: base64.StdEncoding.EncodeToString([]byte(given.Certificate)),
		varTLSKey:  base64.StdEncoding.EncodeToString([]byte(given.Key)),
	}
}
