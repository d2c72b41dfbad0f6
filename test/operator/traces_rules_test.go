package operator

import (
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	traces "go.opentelemetry.io/proto/otlp/trace/v1"

	"net/http"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/otlptest"
)

// allowedPaths matches each whole path that a span may have in its trace.
func allowedPaths() *regexp.Regexp {
	const (
		below   = `(\[(gcp|kubernetes)\]( > HTTP (GET|POST|PUT|PATCH|DELETE))?|\[kvm\]( > kvm\.[A-Za-z]+( > kvm\.dial)?)?)`
		anyCall = `provider\.(plan|create|get|delete|list|update_credentials)` + below
	)
	return regexp.MustCompile(`^(` + strings.Join([]string{
		`Reconcile Proxy( > status\.patch( > HTTP PATCH)?)?`, // of an External Proxy
		`Reconcile Proxy > (reconcile\.managed|reconcile\.managed > reconcile\.replaceInstance|reconcile\.delete)` +
			`( > status\.patch( > HTTP PATCH)?| > HTTP (GET|PATCH)| > ` + anyCall + `)?`,
		`gc\.sweep( > HTTP GET| > ` + anyCall + `)?`,
		`(provider\.list|providerhealth\.check)` + below,
		`kvm\.download( > HTTP GET| > kvm\.[A-Za-z]+)?`,
		`(client > )?(GET|POST|DELETE) /v1/(proxies|proxies/\{namespace\}/\{name\}|leases|leases/\{id\}|leases/\{id\}/(renew|report))`,
		// These are a request without a route, and one with an unknown method.
		`(client > )?(GET|other /v1/proxies)`,
		`health\.probe`,
	}, "|") + `)$`)
}

// rule describes what is required of a group of spans.
type rule struct {
	kind traces.Span_SpanKind
	// needs lists the required attributes, and may lists the optional ones. No others are allowed.
	needs, may []string
	// statuses lists the allowed statuses, each as a code and the beginning of a description.
	statuses []string
}

const (
	internalKind = traces.Span_SPAN_KIND_INTERNAL
	clientKind   = traces.Span_SPAN_KIND_CLIENT
	serverKind   = traces.Span_SPAN_KIND_SERVER
)

func ruleOf(s otlptest.Span) rule {
	name, _, _ := strings.Cut(s.GetName(), " ")
	switch {
	case s.GetName() == "Reconcile Proxy":
		return rule{internalKind, []string{"proxy.name", "proxy.namespace"}, nil, []string{"Unset", "Error the pass failed"}}
	case strings.HasPrefix(name, "reconcile."), name == "status.patch":
		return rule{internalKind, nil, nil, []string{"Unset", "Error " + name + " failed"}}
	case name == "gc.sweep":
		return rule{internalKind, nil, nil, []string{"Unset"}}
	case name == "providerhealth.check":
		return rule{internalKind, []string{"provider.name", "provider.type"}, []string{"provider.targets", "provider.targets.ready"}, []string{"Unset", "Error "}}
	case strings.HasPrefix(name, "provider."):
		r := rule{clientKind, []string{"provider.name", "provider.result"}, nil, []string{"Error " + value(s, "provider.result") + ": "}}
		if result := value(s, "provider.result"); result == "ok" || result == "not_found" {
			r.statuses = []string{"Ok"}
		}
		if planned := name == "provider.plan" && value(s, "provider.result") == "ok"; planned || name != "provider.plan" && name != "provider.list" {
			r.needs = append(r.needs, "provider.id")
		}
		return r
	case name == "kvm.download":
		return rule{internalKind, []string{"kvm.bytes", "kvm.host", "kvm.image"}, nil, []string{"Unset", "Error "}}
	case strings.HasPrefix(name, "kvm."):
		return rule{internalKind, []string{"kvm.host"}, []string{"libvirt.code"}, []string{"Unset", "Error "}}
	case name == "health.probe":
		return rule{internalKind, []string{"health.inconclusive", "health.reason", "proxy.name", "proxy.namespace"}, nil, []string{"Unset", "Error "}}
	case name == "HTTP":
		return rule{clientKind, []string{"http.request.method", "server.address", "server.port", "url.full"},
			[]string{"error.type", "http.request.body.size", "http.response.body.size", "http.response.status_code", "network.protocol.version"},
			httpStatus(s)}
	default:
		status := []string{"Unset"}
		if value(s, "http.response.status_code") >= "5" {
			status = []string{"Error"}
		}
		if s.GetName() == http.MethodGet { // It has no route.
			return rule{serverKind, []string{"http.request.method", "http.response.status_code"}, nil, status}
		}
		return rule{serverKind, []string{"http.request.method", "http.response.status_code", "http.route"}, nil, status}
	}
}

// httpStatus returns the status that the semantic conventions give a client span. It is an error if
// there was no response, the status is 400 or higher, or the body was cut off. The operator cuts
// off a body if it stops between a response's header and its end.
func httpStatus(s otlptest.Span) []string {
	switch code := value(s, "http.response.status_code"); {
	case code == "" || code >= "400":
		return []string{"Error"}
	case value(s, "error.type") != "":
		return []string{"Error context canceled"}
	default:
		return []string{"Unset"}
	}
}

// ids has the format of instance IDs for each provider type.
var ids = map[string]*regexp.Regexp{
	"kubernetes": regexp.MustCompile(`^pods/proxy-[a-z2-7]{16}$`),
	"gcp":        regexp.MustCompile(`^projects/project-[abq]/zones/us-central1-a/instances/proxy-[a-z2-7]{16}$`),
	"kvm":        regexp.MustCompile(`^hosts/hv-[abc]/domains/proxy-[a-z2-7]{16}$`),
}

// check returns the ways in which a span violates its rule.
func (t *tree) check(s otlptest.Span) (wrong []string) {
	r := ruleOf(s)
	if s.GetKind() != r.kind {
		wrong = append(wrong, fmt.Sprint("its kind is ", s.GetKind()))
	}

	has := keys(s)
	for _, key := range r.needs {
		if !slices.Contains(has, key) {
			wrong = append(wrong, "it has no "+key)
		}
	}
	for _, key := range has {
		if !slices.Contains(r.needs, key) && !slices.Contains(r.may, key) {
			wrong = append(wrong, "it has "+key+" "+value(s, key))
		}
	}

	status := strings.TrimSpace(codeOf(s) + " " + s.GetStatus().GetMessage())
	if !slices.ContainsFunc(r.statuses, func(want string) bool {
		return status == want || strings.HasPrefix(want, "Error") && strings.HasPrefix(status, want)
	}) {
		wrong = append(wrong, fmt.Sprintf("its status is %q, want one of %q", status, r.statuses))
	}

	if len(s.GetEvents()) > 0 {
		wrong = append(wrong, fmt.Sprint("it has events ", s.GetEvents()))
	}
	if strings.HasPrefix(s.GetName(), "HTTP ") {
		wrong = append(wrong, t.checkHTTP(s)...)
	}

	if entry := value(s, "provider.name"); entry != "" {
		kind := t.types[entry]
		if id := value(s, "provider.id"); kind == "" || id != "" && !ids[kind].MatchString(id) {
			wrong = append(wrong, fmt.Sprintf("it is of %q and about %q", entry, id))
		}
	}
	return wrong
}

func (t *tree) checkHTTP(s otlptest.Span) (wrong []string) {
	if "HTTP "+value(s, "http.request.method") != s.GetName() {
		wrong = append(wrong, "its method is "+value(s, "http.request.method"))
	}
	if u, err := url.Parse(value(s, "url.full")); err != nil || u.User != nil || u.RawQuery != "" || u.Fragment != "" || u.Hostname() != value(s, "server.address") {
		wrong = append(wrong, "its URL is "+value(s, "url.full"))
	}
	if answered, failed := value(s, "http.response.status_code") != "", value(s, "error.type") != ""; !answered && !failed {
		wrong = append(wrong, "it has neither a status code nor a type of error")
	}

	// A request must not end after its parent span. A span's end is its wall-clock start plus its
	// monotonic duration. A busy machine can read the two clocks milliseconds apart, so the
	// comparison has a tolerance.
	const tolerance = uint64(100 * time.Millisecond)
	if above := t.byID[string(s.GetParentSpanId())]; above.Span != nil && s.GetEndTimeUnixNano() > above.GetEndTimeUnixNano()+tolerance {
		wrong = append(wrong, "it ends after the span above it")
	}
	return wrong
}

// checkAll checks every span against the rules, and that every trace is one unit of work.
func (t *tree) checkAll(test *testing.T) {
	test.Helper()
	allowed := allowedPaths()
	roots, passes := map[string]int{}, map[string]int{}
	wrong := map[string]bool{} // a set, so that each problem is reported once
	for _, s := range t.all {
		path := t.path(s)
		if !allowed.MatchString(path) {
			wrong["a span stands at "+path] = true
		}
		for _, w := range t.check(s) {
			wrong[path+": "+w] = true
		}

		above, known := t.byID[string(s.GetParentSpanId())]
		if known && string(above.GetTraceId()) != string(s.GetTraceId()) {
			wrong[path+" is of another trace than what is above it"] = true
		}
		if !known && !strings.HasPrefix(path, "client > ") {
			roots[string(s.GetTraceId())]++
		}
		if s.GetName() == "reconcile.managed" || s.GetName() == "reconcile.delete" {
			passes[string(s.GetTraceId())]++
		}
	}

	for _, n := range roots {
		if n != 1 {
			wrong[fmt.Sprintf("a trace has %d roots", n)] = true
		}
	}
	for _, n := range passes {
		if n != 1 {
			wrong[fmt.Sprintf("a trace has %d passes", n)] = true
		}
	}

	for w := range wrong {
		test.Error(w)
	}
}
