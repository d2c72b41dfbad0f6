package importer_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/spf13/pflag"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/importer"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane"
)

const labelSource = "crawl.example.com/source"

func TestMain(m *testing.M) { controlplane.Main(m) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

type result struct {
	stdout, stderr string
	err            error
}

// wantFailure checks the exit code and the message. Every secret in these tests contains "zzz".
func (r result) wantFailure(t *testing.T, code int, text string) {
	t.Helper()
	got := 1
	if coded := interface{ ExitCode() int }(nil); errors.As(r.err, &coded) {
		got = coded.ExitCode()
	}
	if r.err == nil || got != code || !strings.Contains(r.err.Error(), text) {
		t.Errorf("got exit code %d and %v; want %d and %q", got, r.err, code, text)
	}
	if all := fmt.Sprint(r.stdout, r.stderr, r.err); strings.Contains(all, "zzz") {
		t.Errorf("a secret was printed: %s", all)
	}
}

func execute(ctx context.Context, env importer.Env, stdin io.Reader, args ...string) result {
	var stdout, stderr strings.Builder
	var list importer.Import
	set := pflag.NewFlagSet("import", pflag.ContinueOnError)
	list.Register(set)
	if err := set.Parse(args); err != nil {
		return result{err: err}
	}

	env.Stdin = stdin
	env.Stdout = &stdout
	env.Stderr = &stderr
	err := list.Run(ctx, env, set.Args())
	return result{stdout.String(), stderr.String(), err}
}

// offline runs the command where it must not need a cluster.
func offline(t *testing.T, output, stdin string, args ...string) result {
	t.Helper()
	return execute(t.Context(), importer.Env{
		Output: output,
		Kube: func(context.Context) (client.Client, string, error) {
			t.Error("the command connected to Kubernetes")
			return nil, "", errors.New("no cluster")
		},
	}, strings.NewReader(stdin), args...)
}

// world is a namespace of the real API server.
type world struct {
	t         *testing.T
	admin     client.Client
	namespace string
	// config and output are the command's.
	config *rest.Config
	output string
	// writes counts the requests of the last run that are neither reads nor dry runs.
	writes atomic.Int32
	// intercept, if set, is called before each write with its number. An error fails the request.
	intercept func(n int32) error
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func connect(config *rest.Config) (client.Client, error) {
	scheme := runtime.NewScheme()
	if err := errors.Join(corev1.AddToScheme(scheme), v1alpha1.AddToScheme(scheme)); err != nil {
		return nil, err
	}
	return client.New(config, client.Options{Scheme: scheme})
}

func newWorld(t *testing.T) *world {
	t.Helper()
	w := &world{t: t, config: controlplane.Config(t)}
	var err error
	w.admin, err = connect(w.config)
	must(t, err)
	namespace := &corev1.Namespace{GenerateName: "import-"}
	must(t, w.admin.Create(t.Context(), namespace))
	w.namespace = namespace.Name
	w.config.Wrap(func(next http.RoundTripper) http.RoundTripper {
		return roundTripper(func(r *http.Request) (*http.Response, error) {
			if r.Method != http.MethodGet && !isDryRun(r) {
				if n := w.writes.Add(1); w.intercept != nil {
					if err := w.intercept(n); err != nil {
						return nil, err
					}
				}
			}
			return next.RoundTrip(r)
		})
	})
	return w
}

func isDryRun(r *http.Request) bool {
	if r.Method != http.MethodDelete {
		return r.URL.Query().Has("dryRun")
	}
	// The options of a deletion are in its body, as JSON or protobuf.
	body, _ := r.GetBody()
	data := make([]byte, r.ContentLength)
	body.Read(data)
	return strings.Contains(string(data), metav1.DryRunAll)
}

func (w *world) execute(stdin string, args ...string) result {
	w.writes.Store(0)
	return execute(w.t.Context(), importer.Env{
		Output: w.output,
		Kube: func(context.Context) (client.Client, string, error) {
			kube, err := connect(w.config)
			return kube, w.namespace, err
		},
	}, strings.NewReader(stdin), args...)
}

// try imports list as the source acme.
func (w *world) try(list string, args ...string) result {
	return w.execute(list, append([]string{"-", "--source=acme"}, args...)...)
}

// run is try for an import that must succeed with that many writes.
func (w *world) run(writes int32, list string, args ...string) result {
	w.t.Helper()
	r := w.try(list, args...)
	must(w.t, r.err)
	w.wantWrites(writes)
	return r
}

func (w *world) wantWrites(want int32) {
	w.t.Helper()
	if got := w.writes.Load(); got != want {
		w.t.Errorf("got %d writes, want %d", got, want)
	}
}

func (w *world) secrets() []corev1.Secret {
	w.t.Helper()
	var list corev1.SecretList
	must(w.t, w.admin.List(w.t.Context(), &list, client.InNamespace(w.namespace)))
	return list.Items
}

// proxies returns the Proxies of acme by host:port or host:port:user:pass, with the credentials
// that the operator would read.
func (w *world) proxies() map[string]*v1alpha1.Proxy {
	w.t.Helper()
	var list v1alpha1.ProxyList
	must(w.t,
		w.admin.List(w.t.Context(), &list, client.InNamespace(w.namespace), client.MatchingLabels{labelSource: "acme"}))

	out, secrets := map[string]*v1alpha1.Proxy{}, w.secrets()
	for _, p := range list.Items {
		line := fmt.Sprintf("%s:%d", p.Spec.Endpoint.Host, p.Spec.Endpoint.Port)
		if p.Spec.Auth != nil {
			i := slices.IndexFunc(secrets, func(s corev1.Secret) bool { return s.Name == p.Spec.Auth.SecretRef.Name })
			if i < 0 {
				w.t.Fatalf("Proxy %s has no Secret", p.Name)
			}
			c, err := fleet.CredentialsFromSecret(&secrets[i], true)
			must(w.t, err)
			line += ":" + c.Username + ":" + c.Password
		}

		if out[line] != nil {
			w.t.Fatalf("two Proxies for %s", line)
		}
		out[line] = &p
	}
	return out
}

// wantState checks that acme has exactly the Proxies of list, and the namespace that many Secrets.
func (w *world) wantState(list string, secrets int) {
	w.t.Helper()
	got, want := w.proxies(), strings.Fields(list)
	if len(got) != len(want) || slices.ContainsFunc(want, func(line string) bool { return got[line] == nil }) {
		w.t.Errorf("got Proxies %v, want %v", slices.Sorted(maps.Keys(got)), want)
	}
	if got := len(w.secrets()); got != secrets {
		w.t.Errorf("got %d Secrets, want %d", got, secrets)
	}
}

func (w *world) edit(line string, change func(*v1alpha1.Proxy)) {
	w.t.Helper()
	p := w.proxies()[line]
	change(p)
	must(w.t, w.admin.Update(w.t.Context(), p))
}
