package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	clocktesting "k8s.io/utils/clock/testing"
	kube "sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/preset"
)

// All commands are tested in this package, through their command lines, because each test binary with
// Kubernetes' client takes seconds to link. Each package below cmd has a test file of its name.

// offline runs epx where it finds no operator and no cluster.
func offline(t *testing.T, stdin string, args ...string) (code int, stdout, stderr string) {
	t.Helper()
	isolate(t)
	var out, errOut strings.Builder
	code = Run(append([]string{"epx"}, args...), strings.NewReader(stdin), &out, &errOut)
	return code, out.String(), errOut.String()
}

// isolate hides the developer's installations, and gives epx an empty data directory.
func isolate(t *testing.T) {
	t.Setenv("EPX_DATA_DIR", t.TempDir())
	t.Setenv("KUBECONFIG", filepath.Join(t.TempDir(), "none"))
	for _, name := range []string{"EGRESS_API", "KUBERNETES_SERVICE_HOST", preset.EnvCredentials} {
		t.Setenv(name, "")
	}
}

// serveAPI starts the operator's API, and points epx at it.
func serveAPI(t *testing.T, clock *clocktesting.FakeClock, changes ...func(*server.Options)) *usage.Archive {
	archive := usage.NewArchive(clock, logr.Discard())
	archive.Loaded()
	proxies := fleet.NewStore()
	ledger, err := lease.New(lease.Options{Fleet: proxies, Clock: clock})
	if err != nil {
		t.Fatal(err)
	}

	o := server.Options{Token: "token", Fleet: proxies, Ledger: ledger, Clock: clock, Archive: archive}
	for _, change := range changes {
		change(&o)
	}

	api, err := server.New(o)
	if err != nil {
		t.Fatal(err)
	}

	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error)
	listener := api.Listener("127.0.0.1:0", nil)
	go func() { ended <- listener.Start(ctx) }()
	t.Cleanup(func() {
		stop()
		<-ended
	})

	address, err := listener.Addr(ctx)
	if err != nil {
		t.Fatal(err)
	}

	t.Setenv("EGRESS_API", "http://"+address.String())
	t.Setenv("EPX_DATA_DIR", t.TempDir())
	t.Setenv("DISCOVERY_TOKEN", "token")
	return archive
}

// serveReport starts an API with the available proxies p to t, and sends it a gateway's report.
func serveReport(t *testing.T, r gatewayapi.Report, changes ...func(*server.Options)) {
	t.Helper()
	t.Setenv("KUBECONFIG", filepath.Join(t.TempDir(), "none"))
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	serveAPI(t, clocktesting.NewFakeClock(time.Date(2020, 1, 2, 12, 0, 0, 0, time.UTC)), func(o *server.Options) {
		o.Gateway.Token = reportingToken
		for _, change := range changes {
			change(o)
		}

		for _, name := range []string{"p", "q", "r", "s", "t"} {
			key := types.NamespacedName{Namespace: "default", Name: name}
			o.Fleet.Apply(&fleet.Proxy{
				Key: key, UID: name, HasNoStatus: true, Provisioned: true,
				Endpoint: fleet.Endpoint{Scheme: "http", Host: name + ".example", Port: 80},
			})
			o.Fleet.SetVerdict(key, fleet.Verdict{Subject: o.Fleet.Get(key).Subject(), Health: fleet.Healthy})
		}
	})
	sendReport(t, r)
}

const reportingToken = "the-token-of-the-gateways"

// sendReport sends a further report of the gateway to the API of serveReport.
func sendReport(t *testing.T, r gatewayapi.Report) {
	t.Helper()
	report, _ := json.Marshal(r)
	req, _ := http.NewRequestWithContext(t.Context(), http.MethodPost,
		os.Getenv("EGRESS_API")+gatewayapi.ReportPath+gatewayapi.Query("g"), bytes.NewReader(report))
	req.Header.Set("Authorization", "Bearer "+reportingToken)
	resp, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(req)
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
}

func epx(args string) (stdout, stderr string, code int) {
	var out, notes bytes.Buffer
	code = Run(strings.Fields("epx "+args), nil, &out, &notes)
	return out.String(), notes.String(), code
}

func wantOutputs(t *testing.T, byCommand map[string][]string) {
	t.Helper()
	for command, patterns := range byCommand {
		out, notes, _ := epx(command)
		for _, pattern := range patterns {
			if !regexp.MustCompile(pattern).MatchString(out + notes) {
				t.Errorf("epx %s does not match %s:\n%s%s", command, pattern, out, notes)
			}
		}
	}
}

// serveJSON points epx at a stub that responds to each request with the result of body.
func serveJSON(t *testing.T, body func(*http.Request) string) {
	isolate(t)
	stub := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodDelete {
			w.WriteHeader(http.StatusNoContent)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		io.WriteString(w, body(r))
	}))
	t.Cleanup(stub.Close)
	t.Setenv("EGRESS_API", stub.URL)
}

// fakeCluster returns a Kubernetes API in memory, with a provider named own and no operator.
func fakeCluster(t *testing.T) kube.Client {
	isolate(t)
	scheme := runtime.NewScheme()
	if err := errors.Join(corev1.AddToScheme(scheme), v1alpha1.AddToScheme(scheme)); err != nil {
		t.Fatal(err)
	}
	own := &v1alpha1.ProviderHealth{Name: "own"}
	own.Status.Type = "local"
	return fake.NewClientBuilder().WithScheme(scheme).WithObjects(own).Build()
}

// step is a command line, its exit code, and a pattern for its notes followed by its results.
type step struct {
	line string
	code int
	want string
}

// runSteps runs the steps in order. The cluster c can be nil.
func runSteps(t *testing.T, c kube.Client, steps []step) {
	t.Helper()
	for _, s := range steps {
		var out, notes strings.Builder
		code := execute(t.Context(), &factory.Factory{
			Program: factory.NewProgram("linux", strings.Fields("epx "+s.line)),
			In:      strings.NewReader(""), Out: &out, Notes: &notes,
			FakeKube: c,
		})
		if got := notes.String() + out.String(); code != s.code || !regexp.MustCompile(s.want).MatchString(got) {
			t.Errorf("epx %s exits with %d and prints\n%s\nwant %d and %s", s.line, code, got, s.code, s.want)
		}
	}
}

// writeFile writes a file below dir, and returns its path.
func writeFile(t *testing.T, dir, name, text string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
		t.Fatal(err)
	}
	return path
}

// stoppedUp points epx at the data directory of an epx up that has stopped, and returns its path.
func stoppedUp(t *testing.T) string {
	isolate(t)
	dir := os.Getenv("EPX_DATA_DIR")
	writeFile(t, dir, "epx.json", `{"version": 1, "discoveryToken": "the-administrators-token"}`)
	return dir
}
