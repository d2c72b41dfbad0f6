package export

import (
	"net/url"
	"os"
	"strings"

	"golang.org/x/net/http/httpguts"
)

// variants returns the two names of an OTLP variable: first the name for traces, which takes
// precedence, and then the name for all signals.
func variants(what string) []string {
	return []string{"OTEL_EXPORTER_OTLP_TRACES_" + what, "OTEL_EXPORTER_OTLP_" + what}
}

// checkSDKVariables validates the variables that the SDK reads by itself, because the SDK's own
// error messages would quote secrets.
func (r *reader) checkSDKVariables() {
	if name, v := r.first(variants("HEADERS")...); v != "" && !headers(v) {
		r.warn(name, "must be a list of name=value pairs with URL-encoded values; ignoring the invalid pairs")
	}
	if name, v := r.first(variants("TIMEOUT")...); v != "" {
		r.number(name, 10_000, hour)
	}

	for _, what := range []string{"CERTIFICATE", "CLIENT_CERTIFICATE", "CLIENT_KEY"} {
		name, v := r.first(variants(what)...)
		if v == "" {
			continue
		}

		if f, err := os.Open(v); err != nil {
			r.warn(name, "the file cannot be read")
		} else {
			_ = f.Close()
		}
	}
}

// headers reports whether the SDK can parse every name=value pair in a list of headers.
func headers(list string) bool {
	for part := range strings.SplitSeq(list, ",") {
		name, value, found := strings.Cut(part, "=")
		if _, err := url.PathUnescape(value); err != nil || !found ||
			!httpguts.ValidHeaderFieldName(strings.TrimSpace(name)) {
			return false
		}
	}
	return true
}
