package kvm_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/digitalocean/go-libvirt"
	"go.opentelemetry.io/otel/codes"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/instrument"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kvm"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kvm/dial"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kvm/libvirttest"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/calltest"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/logtest"
)

// secret returns a request whose cloud-init data and credentials contain "sentinel", which must
// never appear in logs or spans.
func (w *world) secret() provider.CreateRequest {
	req := w.request()
	req.CloudInit = "#cloud-config\n# sentinel-cloud-init sentinel-password\n"
	req.Credentials = &provider.Credentials{Username: "sentinel-user", Password: "sentinel-password", Revision: "r1"}
	return req
}

// hidden matches the secrets that must never appear in logs or spans.
var hidden = regexp.MustCompile(`sentinel`)

// daemonCalls returns the names of the libvirt spans within a provider call. Each span must name
// host A and be a child of the call's span, except that a dial span is a child of the libvirt
// request that waited for it.
func daemonCalls(t *testing.T, c calltest.Call) (names []string) {
	t.Helper()
	for i, s := range c.Below {
		above := c.Span
		if s.Name() == "kvm.dial" && i+1 < len(c.Below) {
			above = c.Below[i+1]
		}
		if s.Parent().SpanID() != above.SpanContext().SpanID() || calltest.Attributes(s)["kvm.host"] != hostA {
			t.Errorf("%s with %v is not below %s", s.Name(), s.Attributes(), above.Name())
		}
		names = append(names, strings.TrimPrefix(s.Name(), "kvm."))
	}
	return names
}

func TestCalls_EveryRequestToTheDaemonHasASpanAndALogLine(t *testing.T) {
	w := newT(t)
	p, req := calltest.New(t, w.onlyA(), kvm.Type, entry, hidden), w.secret()
	ref, never := w.ref(req, 1), w.old(w.ref(w.secret(), 1))
	check := func(c calltest.Call, result, domain string, requests ...string) calltest.Call {
		t.Helper()
		c.WantLines(1, result)
		if got := daemonCalls(t, c); !slices.Equal(got, requests) {
			t.Errorf("%s has the requests %q, want %q", c.Span.Name(), got, requests)
		}

		// A "not found" response must not mark a span as failed.
		if i := slices.IndexFunc(c.Below, func(s sdktrace.ReadOnlySpan) bool {
			return s.Status().Code == codes.Error
		}); i >= 0 {
			t.Errorf("%s is %v", c.Below[i].Name(), c.Below[i].Status())
		}

		for _, line := range c.Log.Lines {
			if line["host"] == nil || line["domain"] == nil ||
				domain != "" && (line["host"] != hostA || line["domain"] != domain) {
				t.Errorf("the line %v does not name the host and the domain %s", line, domain)
			}
		}
		return c
	}
	const ok = "call succeeded ok"
	lookup := []string{"DomainLookupByName", "DomainGetMetadata", "DomainGetState"}
	check(p.Create(req, ref), ok, req.Name,
		"dial", "DomainLookupByName", "DomainLookupByUUID", "NodeGetMemoryStats",
		"StoragePoolLookupByName", "StoragePoolGetInfo",
		"StoragePoolLookupByName", "StoragePoolListAllVolumes",
		"StorageVolLookupByName", "StorageVolGetInfo", // these two calls read the base image's ready marker
		"StoragePoolLookupByName", "StoragePoolGetXMLDesc", "DomainDefineXMLFlags",
		"StorageVolCreateXML", "StorageVolCreateXML", "StorageVolUpload",
		"DomainCreateWithFlags", "DomainAgentSetResponseTimeout")
	check(p.Create(req, ref), ok, req.Name, lookup...).WantLines(2,
		append(logged(lookup), "the domain already exists")...)

	w.daemons[hostA].Boot()
	get := slices.Concat(lookup, []string{"NetworkGetDhcpLeases"})
	check(p.Get(ref), ok, req.Name, get...).WantLines(2, append(logged(get), "instance Running")...)
	check(p.Get(never), "call failed not_found", path.Base(never.ID), "DomainLookupByName",
		"DomainLookupByUUID", "StoragePoolLookupByName", "StoragePoolListAllVolumes").
		WantLines(2, logged([]string{
			"DomainLookupByName true", "DomainLookupByUUID true",
			"StoragePoolLookupByName", "StoragePoolListAllVolumes",
		})...)

	list := []string{
		"StoragePoolLookupByName", "StoragePoolListAllVolumes", "ConnectListAllDomains",
		"DomainGetMetadata", "DomainGetState", "NetworkGetDhcpLeases",
	}
	check(p.List(), ok, "", list...).WantLines(2, append(logged(list), "instances 1")...)
	check(p.Delete(ref), ok, req.Name, "DomainLookupByName", "DomainGetMetadata",
		"DomainGetState", "DomainDestroyFlags", "StoragePoolLookupByName",
		"StorageVolLookupByName", "StorageVolDelete", "StorageVolLookupByName",
		"StorageVolDelete", "DomainUndefineFlags", "DomainLookupByUUID")

	plan := logtest.NewRecorder(t, hidden)
	_, _ = p.Provider.Plan(plan.Into(p.Context), req)
	if got := plan.At(1, "op", "host", "domain", "msg"); !slices.Equal(got, []string{
		"plan " + hostA + " " + req.Name + " call succeeded",
	}) {
		t.Errorf("a plan logs %q", got)
	}
}

func logged(requests []string) (lines []string) {
	for _, name := range requests {
		lines = append(lines, "libvirt call "+name)
	}
	return lines
}

func TestCallsThatFailAreMarked(t *testing.T) {
	w := newT(t)
	plain := w.onlyA()
	p := calltest.New(t, plain, kvm.Type, entry, hidden)
	req := w.secret()
	ref := w.ref(req, 1)
	w.wires[hostA].Once(libvirttest.On("DomainDefineXMLFlags"), func(string, func() error) error {
		return libvirt.Error{
			Code:    uint32(libvirt.ErrXMLError),
			Message: "not at https://user:sentinel-password@h/ with password=sentinel",
		}
	})

	c := p.Create(req, ref)
	c.WantLines(1, "libvirt call failed DomainDefineXMLFlags", "call failed permanent")
	expect(t, "Create", c.Err, provider.ErrPermanent, "", "not at https://h/ with password=…")
	i := slices.Index(daemonCalls(t, c), "DomainDefineXMLFlags")
	if i < 0 || c.Below[i].Status().Code != codes.Error ||
		calltest.Attributes(c.Below[i])["libvirt.code"] != fmt.Sprint(int(libvirt.ErrXMLError)) {
		t.Errorf("calls %q", daemonCalls(t, c))
	}
	if s := c.Span.Status(); s.Code != codes.Error ||
		!strings.HasPrefix(s.Description, "permanent: DomainDefineXMLFlags: ") {
		t.Errorf("the call is %v", s)
	}

	// When the connection to the host fails, the spans are marked as failed too.
	must(w.t, plain.Close())
	w.dial = func(context.Context, string) (net.Conn, error) {
		return nil, &dial.Error{Reason: dial.SSHAuthFailed, Err: errors.New("the key is refused")}
	}
	c = calltest.New(t, w.onlyA(), kvm.Type, entry, hidden).Get(ref)
	expect(t, "Get", c.Err, provider.ErrDenied, "", "the key is refused")

	for _, s := range c.Below {
		if s.Status().Code != codes.Error || s.Status().Description != "the key is refused" {
			t.Errorf("%s is %v", s.Name(), s.Status())
		}
	}

	if got := daemonCalls(t, c); !slices.Equal(got, []string{"dial", "DomainLookupByName"}) {
		t.Errorf("calls %q", got)
	}
}

// If a libvirt error message quotes a secret, the secret appears in neither the libvirt call's span
// nor its parent span.
func TestSpansHideWhatADaemonQuotes(t *testing.T) {
	w := newT(t)
	plain := w.onlyA()
	p := calltest.New(t, plain, kvm.Type, entry, hidden)
	req := w.secret()
	w.wires[hostA].Once(libvirttest.On("DomainDefineXMLFlags"), func(string, func() error) error {
		return libvirt.Error{
			Code:    uint32(libvirt.ErrXMLError),
			Message: "not understood: " + req.Credentials.Password + " of " + req.CloudInit,
		}
	})

	known := message.NewSecrets([]string{req.Credentials.Password}, []string{req.CloudInit})
	p.Context = instrument.WithSecrets(p.Context, known)
	expect(t, "Create", p.Provider.Create(p.Context, req, w.ref(req, 1)), provider.ErrPermanent, "")
	marked := 0
	for _, s := range p.Spans.Ended() {
		if all := fmt.Sprint(s.Attributes(), s.Status(), s.Events()); hidden.MatchString(all) {
			t.Errorf("%s shows %s", s.Name(), all)
		}
		if s.Status().Code == codes.Error && strings.Contains(s.Status().Description, "not understood: ") {
			marked++
		}
	}

	if marked != 2 {
		t.Errorf("%d spans say what was wrong, want that of the call and that of the operation", marked)
	}
}

// A download outlives the call that started it, so it has its own trace with a link to that call's span.
func TestTheSpanOfADownload(t *testing.T) {
	w := newT(t)
	plain := w.onlyA()
	p := calltest.New(t, plain, kvm.Type, entry, hidden)
	for _, v := range w.daemons[hostA].Volumes() {
		w.daemons[hostA].RemoveVolume(v)
	}
	w.server.Config.Handler = http.HandlerFunc(func(rw http.ResponseWriter, _ *http.Request) {
		rw.Header().Set("Content-Length", fmt.Sprint(len(image)))
		_, _ = rw.Write(image)
	})

	var err error
	for range 5000 {
		if _, err = plain.Plan(p.Context, w.secret()); err == nil {
			break
		}
		must(w.t, pause(t.Context()))
	}

	must(w.t, err)
	must(w.t, plain.Close())
	var found int
	for _, s := range p.Spans.Ended() {
		if s.Name() != "kvm.download" {
			continue
		}

		found++
		id := s.SpanContext()
		if s.Parent().IsValid() || len(s.Links()) != 1 || calltest.Attributes(s)["kvm.host"] != hostA ||
			calltest.Attributes(s)["kvm.image"] != "debian" {
			t.Errorf("%+v with %v", s, s.Attributes())
		}

		var below []string
		for _, c := range p.Spans.Ended() {
			if c.Parent().SpanID() == id.SpanID() {
				below = append(below, c.Name())
			}
		}

		want := []string{
			"kvm.dial", "kvm.StoragePoolLookupByName", "kvm.StoragePoolListAllVolumes",
			"kvm.StorageVolCreateXML", "kvm.StorageVolLookupByName",
			"HTTP GET", // this span ends when the upload has read the last byte
			"kvm.StorageVolUpload",
		}
		if len(below) < len(want) || !slices.Equal(below[:len(want)], want) {
			t.Errorf("below it are\n%s, want first\n%s", strings.Join(below, "\n"), strings.Join(want, "\n"))
		}
	}

	if found != 1 {
		t.Errorf("%d downloads", found)
	}
}

func TestWithoutATraceCallsBeginNone(t *testing.T) {
	w := newT(t)
	calltest.WantNoTrace(t, func(ctx context.Context) {
		p := w.provider()
		_, ref := w.made(p)
		_, _ = w.list(p)
		p.Check(ctx)
		must(w.t, p.Delete(ctx, ref))
	})
}

// During ListByTag, a log line about one domain names that domain and its host.
func TestLinesOfAListNameDomains(t *testing.T) {
	w := newT(t)
	p := w.provider()
	a, b := w.on(p, hostA), w.on(p, hostB)
	l := logtest.NewRecorder(t, hidden)
	_, err := p.ListByTag(l.Into(t.Context()))
	must(w.t, err)

	for _, ref := range []provider.Ref{a, b} {
		n := 0
		for _, line := range l.Lines {
			if fmt.Sprintf("hosts/%s/domains/%s", line["host"], line["domain"]) == ref.ID {
				n++
			}
		}

		if n != 3 {
			t.Errorf("%d lines name %s", n, ref.ID)
		}
	}
}

// The logger's verbosity decides how many lines a Get writes.
func TestVerbosityDecidesWhatIsWritten(t *testing.T) {
	for limit, want := range map[int]int{1: 1, 2: 6} {
		w := newT(t)
		p := w.provider()
		_, ref := w.made(p)
		l := logtest.NewRecorder(t, hidden)
		l.Verbosity = limit
		_, err := p.Get(l.Into(t.Context()), ref)
		must(w.t, err)
		if len(l.Lines) != want {
			t.Errorf("at %d: %d lines, want %d", limit, len(l.Lines), want)
		}
	}
}

func TestLinesOfAChecksFailure(t *testing.T) {
	w := newT(t)
	w.dial = func(_ context.Context, host string) (net.Conn, error) {
		if host == hostB {
			return nil, &dial.Error{Reason: dial.HostKeyMismatch, Err: errors.New("another key")}
		}
		return w.daemons[host].Dial()
	}

	l := logtest.NewRecorder(t, hidden)
	w.provider().Check(l.Into(t.Context()))
	want := []string{
		"kvm hypervisors check hv-b libvirt call failed dial",
		"kvm hypervisors check hv-b libvirt call failed ConnectGetLibVersion",
		"kvm hypervisors check hv-b host not ready HostKeyMismatch",
	}
	if got := l.At(1, "logger", "provider", "op", "host", "msg", "call", "reason"); !slices.Equal(got, want) {
		t.Errorf("V(1): %q, want %q", got, want)
	}

	for _, line := range l.Lines {
		if _, ok := line["domain"]; !ok || line["host"] == "" || line["host"] == nil {
			t.Errorf("line %v has no host and name", line)
		}
	}
}
