package console

import (
	"context"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/clock"
	"k8s.io/utils/ptr"
	kube "sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/attention"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const (
	apiToken      = "token-SENTINEL-of-the-test"
	gatewayToken  = "SENTINEL-of-the-gateways"
	proxyPassword = "password-SENTINEL"
)

// rig is a console in front of the real API, ledger and usage store. Kubernetes is a fake, which keeps
// these tests quick and accepts text that a real one rejects. The browser test uses a real one.
type rig struct {
	*testing.T
	fleet  *fleet.Store
	ledger *lease.Ledger
	usage  *usage.Store
	kube   kube.WithWatch
	api    *client.Client
	apiURL string
	// standby makes the API respond as it does while there is no leader.
	standby atomic.Bool
	// passedOver has, by host, the gatewayapi.Standing that the gateway of remember states.
	passedOver sync.Map
	// attention is what needs attention. It must not change once the console serves.
	attention []attention.Item

	console *Console
	url     string
	browser *http.Client
}

func newRig(t *testing.T, changes ...func(*server.Options)) *rig {
	x := &rig{T: t, fleet: fleet.NewStore(), usage: usage.New(clock.RealClock{})}
	var err error
	x.ledger, err = lease.New(lease.Options{Fleet: x.fleet, Clock: clock.RealClock{}})
	x.must(err)
	o := server.Options{
		Token: apiToken, Fleet: x.fleet, Ledger: x.ledger, Usage: x.usage, Clock: clock.RealClock{},
		Gateway: server.GatewayOptions{Token: gatewayToken, URL: "http://gateway.test:3128"},
		Leading: func() bool { return !x.standby.Load() },
	}
	for _, change := range changes {
		change(&o)
	}

	s, err := server.New(o)
	x.must(err)
	listener := s.Listener("127.0.0.1:0", nil)
	go listener.Start(t.Context())
	address, err := listener.Addr(t.Context())
	x.must(err)
	x.apiURL = "http://" + address.String()

	x.api, err = client.New(client.Options{BaseURL: x.apiURL, Token: apiToken})
	x.must(err)
	t.Cleanup(func() { x.api.Close(context.Background()) })

	scheme := runtime.NewScheme()
	x.must(corev1.AddToScheme(scheme))
	x.must(v1alpha1.AddToScheme(scheme))
	x.kube = fake.NewClientBuilder().WithScheme(scheme).WithIndex(&corev1.Event{}, "involvedObject.name", func(o kube.Object) []string {
		return []string{o.(*corev1.Event).InvolvedObject.Name}
	}).Build()
	return x
}

func (x *rig) must(err error) {
	x.Helper()
	if err != nil {
		x.Fatal(err)
	}
}

// serve starts a console, and a browser that is not signed in.
func (x *rig) serve(change func(*Options)) {
	o := Options{API: x.api, Kube: x.kube, Key: []byte("key-SENTINEL")}
	o.Attention = func(context.Context) ([]attention.Item, error) { return x.attention, nil }
	if change != nil {
		change(&o)
	}

	var err error
	x.console, err = New(o)
	x.must(err)
	s := httptest.NewServer(x.console)
	x.Cleanup(s.Close)
	jar, _ := cookiejar.New(nil)
	x.url, x.browser = s.URL, &http.Client{Jar: jar, Transport: s.Client().Transport}
}

// open is serve with a browser that has followed a link.
func (x *rig) open(change func(*Options)) {
	x.serve(change)
	x.want(http.StatusOK, "GET "+Link("", x.console.o.Key), "")
}

// put adds an available proxy to the operator's fleet.
func (x *rig) put(name, exit string, change ...func(*fleet.Proxy)) *fleet.Proxy {
	p := &fleet.Proxy{
		Key: types.NamespacedName{Namespace: "crawl", Name: name}, UID: "uid-" + name,
		Mode: v1alpha1.ModeManaged, Provider: "cloud", Attempt: 1,
		Endpoint:    fleet.Endpoint{Scheme: "http", Host: name + ".proxies.test", Port: 3128},
		ExitAddress: exit, Provisioned: true, Phase: v1alpha1.PhaseReady,
		Attributes:  map[string]string{"country": "de", "pool": "shop"},
		Credentials: &provider.Credentials{Username: "user", Password: proxyPassword, Revision: "1"},
	}
	for _, c := range change {
		c(p)
	}

	key, subject := p.Key, p.Subject()
	x.fleet.Apply(p)
	x.fleet.SetVerdict(key, fleet.Verdict{Subject: subject, Health: fleet.Healthy, Latency: 12 * time.Millisecond})
	return p
}

func (x *rig) ban(p *fleet.Proxy, target string) {
	x.must(x.ledger.ReportProxy(x.Context(), p.LeaseKey(), lease.Report{
		Principal: "default", Result: lease.ResultBanned, Target: target,
	}))
}

func (x *rig) hold(principal, session string) {
	_, err := x.ledger.Acquire(x.Context(), lease.Request{
		Principal: principal, TTL: time.Hour, Session: lease.Session{ID: session},
	})
	x.must(err)
}

// populate gives every page something to show, with text wherever others can write some.
func (x *rig) populate(text string) {
	x.ban(x.put("a", "192.0.2.1", func(p *fleet.Proxy) { p.Attributes["note"] = text }), "shop.example")
	x.put("b", "", func(p *fleet.Proxy) { p.Provisioned, p.Phase = false, v1alpha1.PhaseFailed })
	x.hold(text, text)
	x.attention = []attention.Item{
		{Subject: text, Text: text + ": " + text, About: attention.Object{Kind: attention.Provider, Name: text}},
	}
	x.carry(gatewayapi.Usage{
		Principal: text, Proxy: "crawl/a", Target: text, Connections: 10, Failures: 1, BytesDown: 5000,
	},
		gatewayapi.Usage{Principal: "default", Proxy: "crawl/a", Target: "shop.example", Connections: 1})

	ending := gatewayapi.Ending{Result: gatewayapi.Banned, Rule: text}
	x.remember(gatewayapi.RecentRequest{
		Principal: text, Session: text, Method: text, Host: "shop.example", Path: text, Ending: ending,
		Tries: []gatewayapi.RecentTry{{Proxy: "crawl/a", Exit: text, Ending: ending}},
	})

	in := func(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: "crawl", Name: name} }
	failing := []metav1.Condition{
		{Type: v1alpha1.ConditionReady, Status: metav1.ConditionFalse, Reason: "Broken", Message: text},
	}
	for _, object := range []kube.Object{
		&v1alpha1.Proxy{
			ObjectMeta: in("a"),
			Spec:       v1alpha1.ProxySpec{CloudInit: &v1alpha1.CloudInit{Inline: proxyPassword}},
		},
		&v1alpha1.Proxy{ObjectMeta: in("b"), Status: v1alpha1.ProxyStatus{Conditions: failing}},
		&corev1.Event{
			ObjectMeta: in("e"), InvolvedObject: corev1.ObjectReference{Kind: "Proxy", Name: "b"},
			Reason: "Happened", Message: text,
		},
		&v1alpha1.ProxyPool{
			ObjectMeta: in("shop"), Spec: v1alpha1.ProxyPoolSpec{
				Replicas: ptr.To[int32](3),
				Rotation: &v1alpha1.Rotation{AfterBans: ptr.To[int32](2), MaxAge: v1alpha1.NewDuration(time.Hour)},
			},
			Status: v1alpha1.ProxyPoolStatus{
				DesiredReplicas: 3, Conditions: failing, Placements: []v1alpha1.PlacementStatus{
					{Name: "fra", Failure: &v1alpha1.PlacementFailure{Reason: "QuotaExceeded", Message: text}},
				},
				Rotation: v1alpha1.RotationStatus{Recent: []v1alpha1.Replacements{
					{Count: 5, LastTime: metav1.NewMicroTime(time.Now().Add(-2 * time.Hour))},
					{Count: 4, LastTime: metav1.NowMicro()},
				}},
			},
		},
		&v1alpha1.Budget{
			ObjectMeta: in("limit"), Spec: v1alpha1.BudgetSpec{
				Selector:   map[string]v1alpha1.AttributeValue{"note": v1alpha1.AttributeValue(text)},
				Principals: []string{text},
			},
			Status: v1alpha1.BudgetStatus{Conditions: failing},
		},
		&v1alpha1.ProviderHealth{Name: "cloud", Status: v1alpha1.ProviderHealthStatus{
			Conditions: failing, Targets: []v1alpha1.ProviderTarget{{
				Target: text, Message: text,
				Details: map[string]v1alpha1.ProviderDetail{text: v1alpha1.ProviderDetail(text)},
			}},
		}},
	} {
		x.must(x.kube.Create(x.Context(), object))
	}
}

func pages() []string {
	return []string{
		"/", "/pools", "/proxies", "/proxies/crawl/a", "/proxies/crawl/b", "/sites",
		"/sites/shop.example", "/costs", "/principals", "/providers", "/connect",
	}
}

// send makes the request "METHOD /path", for a page or an action below the console's home. headers
// are names and values.
func (x *rig) send(request, form string, headers ...string) (*http.Response, string) {
	x.Helper()
	method, path, _ := strings.Cut(request, " ")
	if !strings.HasPrefix(path, "/login") && !strings.HasPrefix(path, "/static/") {
		path = x.console.home + path
	}
	r, err := http.NewRequest(method, x.url+path, strings.NewReader(form))
	x.must(err)
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}

	if host := r.Header.Get("Host"); host != "" {
		r.Host = host
	}
	resp, err := x.browser.Do(r)
	x.must(err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	x.must(err)
	return resp, string(body)
}

func (x *rig) want(status int, request, form string, headers ...string) string {
	x.Helper()
	resp, body := x.send(request, form, headers...)
	if resp.StatusCode != status {
		x.Errorf("%s %v: got %d, want %d: %.300s", request, headers, resp.StatusCode, status, body)
	}
	return body
}

func (x *rig) act(status int, path, form string) string {
	x.Helper()
	return x.want(status, "POST "+path, form, "X-CSRF-Token", x.console.csrf)
}

var markup = regexp.MustCompile(`<[^>]*>`)

// waitingTexts are what a page says while it waits for a list. On a busy machine, any of them can
// appear for a moment.
var waitingTexts = []string{"Loading…", "This page has no data yet", errSlow.Error()}

// shows waits until the page has loaded and its text contains all of texts, and returns its HTML. A
// page that is still loading is accepted only if its waiting text is among texts.
func (x *rig) shows(path string, texts ...string) (page string) {
	x.Helper()
	eventually.Succeeds(x, "the page "+path, func() error {
		resp, body := x.send("GET "+path, "")
		if page = body; resp.StatusCode != http.StatusOK {
			x.Fatalf("%s: %d %s", path, resp.StatusCode, body)
		}

		text := strings.Join(strings.Fields(html.UnescapeString(markup.ReplaceAllString(page, " "))), " ")
		for _, want := range texts {
			if !strings.Contains(text, want) {
				return fmt.Errorf("%q is not in %q", want, text)
			}
		}

		for _, wait := range waitingTexts {
			if strings.Contains(text, wait) && !slices.Contains(texts, wait) {
				return fmt.Errorf("it is still loading: %q", text)
			}
		}
		return nil
	})
	return page
}
