package manifests

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	utilrand "k8s.io/apimachinery/pkg/util/rand"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
)

const token = "t0ken-of-the-test"

// operator is the program from the image, run with the Deployment's arguments and a token of its
// service account.
type operator struct {
	cmd          *exec.Cmd
	api, metrics string
	scraper      string // the token of an account that may read metrics
	providers    string // the path of the providers file
	log          *lockedBuffer
	ended        chan error
	pod          client.ObjectKey
}

type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lockedBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lockedBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// start creates the Pod that the Deployment would create, and runs its program as a local process.
func start(t *testing.T, c client.Client, o objects, providers string, further ...string) *operator {
	t.Helper()
	pod := o.pod(t, strings.ToLower(strings.NewReplacer("/", "-", "_", "-").Replace(t.Name()))+"-"+utilrand.String(5))
	must(t, c.Create(t.Context(), pod))
	t.Cleanup(func() { _ = c.Delete(context.WithoutCancel(t.Context()), pod, client.GracePeriodSeconds(0)) })
	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, "providers.yaml"), []byte(providers), 0o600))
	writeKubeconfig(t, c, filepath.Join(dir, "kubeconfig"))

	op := &operator{
		api: ports.Address(t), metrics: ports.Address(t), scraper: scraper(t, c), providers: filepath.Join(dir, "providers.yaml"),
		log: &lockedBuffer{}, ended: make(chan error, 1), pod: client.ObjectKeyFromObject(pod),
	}

	replaced := append(mounted(t, c, pod), "$(POD_NAME)", pod.Name, "$(POD_NAMESPACE)", pod.Namespace)
	var args []string
	for _, a := range pod.Spec.Containers[0].Args {
		args = append(args, strings.NewReplacer(replaced...).Replace(a))
	}
	args = append(args,
		// Unlike a Pod, a local process has no mounted files, no ports of its own and no service
		// account namespace.
		"--providers-config", op.providers, "--leader-election-namespace", pod.Namespace,
		"--discovery-bind-address", op.api, "--metrics-bind-address", op.metrics, "--health-probe-bind-address", "0",
		// These shorten the tests' waits, above all for a creation that might still be in flight.
		"--drift-poll=1s", "--deletion-poll=1s", "--drain-timeout=0s", "--provider-call-timeout=2s", "--clock-skew-allowance=0s",
	)

	op.cmd = exec.Command(program(t), append(args, further...)...)
	op.cmd.Env = append(os.Environ(), "KUBECONFIG="+filepath.Join(dir, "kubeconfig"), "DISCOVERY_TOKEN="+token, "GOMEMLIMIT="+env(t, &pod.Spec.Containers[0], "GOMEMLIMIT"))
	op.cmd.Env = append(op.cmd.Env, gatewayToken(t, c, pod)...)
	op.cmd.Stdout, op.cmd.Stderr = op.log, op.log
	must(t, op.cmd.Start())
	go func() { op.ended <- op.cmd.Wait() }()

	t.Cleanup(func() {
		_ = op.cmd.Process.Kill()
		if t.Failed() {
			t.Logf("the operator's log:\n%s", op.log)
		}
	})
	return op
}

// mounted writes the files of the Pod's Secrets. It returns pairs for strings.NewReplacer, each
// with a path in the Pod and the local path.
func mounted(t *testing.T, c client.Client, pod *corev1.Pod) (paths []string) {
	t.Helper()
	for _, v := range pod.Spec.Volumes {
		s := &corev1.Secret{}
		if v.Secret == nil || c.Get(t.Context(), client.ObjectKey{Namespace: pod.Namespace, Name: v.Secret.SecretName}, s) != nil {
			continue
		}

		dir := t.TempDir()
		for key, value := range s.Data {
			must(t, os.WriteFile(filepath.Join(dir, key), value, 0o600))
		}
		for _, m := range pod.Spec.Containers[0].VolumeMounts {
			if m.Name == v.Name {
				paths = append(paths, m.MountPath+"/", dir+"/", "-dir="+m.MountPath, "-dir="+dir)
			}
		}
	}
	return paths
}

// stop terminates the operator as a kubelet does.
func (o *operator) stop(t *testing.T) {
	t.Helper()
	must(t, o.cmd.Process.Signal(syscall.SIGTERM))
	select {
	case err := <-o.ended:
		must(t, err)
	case <-time.After(35 * time.Second):
		t.Fatal("the operator has not ended within 35 s")
	}
}

// refusals returns the metric lines that count the operator's requests to the API server: first
// those with the status 403, and then the others.
func (o *operator) refusals(t *testing.T) (refused, granted []string) {
	t.Helper()
	code, body := scrape(t, o.metrics, o.scraper)
	if code != http.StatusOK {
		t.Fatalf("metrics: %d", code)
	}

	for line := range strings.Lines(body) {
		switch {
		case !strings.HasPrefix(line, "rest_client_requests_total{"):
		case strings.Contains(line, `code="403"`):
			refused = append(refused, line)
		default:
			granted = append(granted, line)
		}
	}
	return refused, granted
}

func get(t *testing.T, url string) (code int, body string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	must(t, err)
	req.Header.Set("Authorization", "Bearer "+token)

	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, ""
	}
	defer res.Body.Close()
	data, err := io.ReadAll(res.Body)
	must(t, err)
	return res.StatusCode, string(data)
}

// writeKubeconfig writes a kubeconfig for the operator's service account.
func writeKubeconfig(t *testing.T, c client.Client, file string) {
	t.Helper()
	request := &authenticationv1.TokenRequest{Spec: authenticationv1.TokenRequestSpec{ExpirationSeconds: ptr.To[int64](3600)}}
	must(t, c.SubResource("token").Create(t.Context(), &corev1.ServiceAccount{Namespace: system, Name: name}, request))

	k := clientcmdapi.NewConfig()
	k.Clusters["it"] = &clientcmdapi.Cluster{Server: config.Host, CertificateAuthorityData: config.CAData}
	k.AuthInfos["it"] = &clientcmdapi.AuthInfo{Token: request.Status.Token}
	k.Contexts["it"] = &clientcmdapi.Context{Cluster: "it", AuthInfo: "it"}
	k.CurrentContext = "it"
	must(t, clientcmd.WriteToFile(*k, file))
}
