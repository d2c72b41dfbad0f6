package export

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
)

// These are the names of the span exporters.
const (
	OTLP    = "otlp"
	Console = "console"
	none    = "none"
)

// Protocols of OTLP.
const (
	GRPC     = "grpc"
	Protobuf = "http/protobuf"
	JSON     = "http/json"
)

// Settings are the tracing settings that the environment variables specify.
type Settings struct {
	// Exporters lists OTLP and Console, each at most once. If it is empty, no spans are sent, and
	// the other settings have no effect.
	Exporters []string
	// Protocol is the protocol of the OTLP exporter: GRPC, Protobuf or JSON.
	Protocol string
	// Endpoint is the http or https URL of the OTLP exporter. It includes a path if the protocol is
	// based on HTTP. Nil stands for the protocol's default endpoint on this host.
	Endpoint *url.URL
	Sampler  Sampler
	Batch    Batch
	// Warnings name each value that was not used, and why. They quote nothing that may be a secret.
	Warnings []string
}

// Env looks up a variable, as os.LookupEnv does.
type Env func(name string) (value string, ok bool)

// reader reads environment variables and collects warnings. As OpenTelemetry specifies, a variable
// that is empty or blank counts as unset.
type reader struct {
	env      Env
	warnings []string
}

func (r *reader) get(name string) string {
	v, _ := r.env(name)
	return strings.TrimSpace(v)
}

// first returns the name and value of the first of the given environment variables that is set.
func (r *reader) first(names ...string) (name, value string) {
	for _, name := range names {
		if v := r.get(name); v != "" {
			return name, v
		}
	}
	return "", ""
}

func (r *reader) warn(name, format string, args ...any) {
	r.warnings = append(r.warnings, name+": "+fmt.Sprintf(format, args...))
}

const (
	varDisabled  = "OTEL_SDK_DISABLED"
	varExporter  = "OTEL_TRACES_EXPORTER"
	varProtocol  = "OTEL_EXPORTER_OTLP_PROTOCOL"
	varTProtocol = "OTEL_EXPORTER_OTLP_TRACES_PROTOCOL"
	varEndpoint  = "OTEL_EXPORTER_OTLP_ENDPOINT"
	varTEndpoint = "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"
	varInsecure  = "OTEL_EXPORTER_OTLP_INSECURE"
	varTInsecure = "OTEL_EXPORTER_OTLP_TRACES_INSECURE"
	varSampler   = "OTEL_TRACES_SAMPLER"
	varArgument  = "OTEL_TRACES_SAMPLER_ARG"
)

// Read reads the tracing settings from OpenTelemetry's environment variables. Spans are sent when
// OTEL_TRACES_EXPORTER says so, or when an endpoint is given.
func Read(env Env) Settings {
	r := &reader{env: env}
	switch v := r.get(varDisabled); strings.ToLower(v) {
	case "", "false":
	case "true":
		return Settings{}
	default:
		r.warn(varDisabled, "%q is not true or false; using false", v)
	}

	var s Settings
	s.Protocol = r.protocol()
	var usable bool
	s.Endpoint, usable = r.endpoint(s.Protocol)
	s.Exporters = r.exporters(s.Endpoint != nil)
	if !usable {
		// Disable OTLP if the endpoint is invalid, because the default endpoint would receive spans
		// that are not meant for it.
		s.Exporters = slices.DeleteFunc(s.Exporters, func(e string) bool { return e == OTLP })
	}

	if len(s.Exporters) > 0 {
		s.Sampler, s.Batch = r.sampler(), r.batch()
		r.checkSDKVariables()
	}
	s.Warnings = r.warnings
	return s
}

func (r *reader) exporters(endpoint bool) (out []string) {
	v := r.get(varExporter)
	if v == "" {
		if endpoint {
			return []string{OTLP}
		}
		return nil
	}

	unknown := false
	for part := range strings.SplitSeq(v, ",") {
		switch e := strings.ToLower(strings.TrimSpace(part)); e {
		case OTLP, Console:
			if !slices.Contains(out, e) {
				out = append(out, e)
			}
		case none, "":
		default:
			unknown = true
			r.warn(varExporter, "unknown exporter %q: use otlp, console or none", part)
		}
	}

	if unknown && len(out) == 0 && endpoint {
		return []string{OTLP}
	}
	return out
}

func (r *reader) protocol() string {
	for _, name := range []string{varTProtocol, varProtocol} {
		v := r.get(name)
		switch p := strings.ToLower(v); p {
		case "":
		case GRPC, Protobuf, JSON:
			return p
		default:
			r.warn(name, "unknown protocol %q: use grpc, http/protobuf or http/json", v)
		}
	}
	return Protobuf
}

// tracesPath is the path for spans that OTLP over HTTP appends to an endpoint for all signals.
const tracesPath = "v1/traces"

// endpoint returns the OTLP endpoint, or nil if none is set. usable is false if an endpoint is set
// but invalid.
func (r *reader) endpoint(protocol string) (u *url.URL, usable bool) {
	name, v := r.first(varTEndpoint, varEndpoint)
	if v == "" {
		return nil, true
	}

	if !strings.Contains(v, "://") {
		scheme := r.scheme(protocol, v)
		r.warn(name, "the endpoint has no scheme; assuming %s", scheme)
		v = scheme + v
	}

	u, err := url.Parse(v)
	switch {
	// Do not show the error, because it quotes the URL, which may contain a password.
	case err != nil:
		r.warn(name, "the endpoint is not a valid URL; no spans are sent")
		return nil, false
	case u.Scheme != "http" && u.Scheme != "https":
		r.warn(name, "unsupported scheme %q: use http or https; no spans are sent", u.Scheme)
		return nil, false
	case u.Hostname() == "":
		r.warn(name, "the endpoint has no host; no spans are sent")
		return nil, false
	}

	if protocol != GRPC && name == varEndpoint {
		u = u.JoinPath(tracesPath)
	}
	return u, true
}

// scheme chooses the scheme of an endpoint that has none. The OTLP specification defaults to TLS
// for gRPC, but installations rely on plain text for endpoints such as collector:4317. Only port
// 443, which gRPC also dials when no port is given, therefore defaults to TLS.
func (r *reader) scheme(protocol, endpoint string) string {
	_, insecure := r.first(varTInsecure, varInsecure)
	u, err := url.Parse("//" + endpoint)
	tlsPort := protocol == GRPC && err == nil && (u.Port() == "443" || u.Port() == "")
	if strings.EqualFold(insecure, "false") || tlsPort && !strings.EqualFold(insecure, "true") {
		return "https://"
	}
	return "http://"
}
