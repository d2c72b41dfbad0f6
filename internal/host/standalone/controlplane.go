package standalone

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
	"k8s.io/client-go/util/keyutil"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/config"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/publictls"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/atomicfile"
)

// etcd has no authentication, so it listens on sockets inside the data directory and on no port
// that other users could reach. The names are relative to the children's working directory, because
// the path of a socket is limited to 107 bytes, and etcd requires the form host:port.
const (
	etcdClientURL = "unix://etcd:1"
	etcdPeerURL   = "unix://etcd:2"
)

func (s *supervisor) etcd(path string) program {
	socket := s.dir.path(socketDir, strings.TrimPrefix(etcdClientURL, "unix://"))
	peerSocket := s.dir.path(socketDir, strings.TrimPrefix(etcdPeerURL, "unix://"))
	removeSockets := func() {
		_ = os.Remove(socket)
		_ = os.Remove(peerSocket)
	}
	removeSockets() // A killed etcd leaves its sockets behind, and the first would look ready.
	return program{
		name: "etcd", path: path, dir: s.dir.path(socketDir), env: controlPlaneEnvironment(), grace: 10 * time.Second,
		args: []string{
			"--data-dir=" + s.dir.path(etcdDir), "--log-level=warn",
			"--listen-client-urls=" + etcdClientURL, "--advertise-client-urls=" + etcdClientURL,
			"--listen-peer-urls=" + etcdPeerURL, "--initial-advertise-peer-urls=" + etcdPeerURL,
			"--initial-cluster=default=" + etcdPeerURL,
		},
		beforeRestart: removeSockets, // etcd 3.4 does not replace them.
		ready: func(context.Context) error {
			_, err := os.Stat(socket)
			return err
		},
	}
}

func (s *supervisor) apiServer(path string, port int, api rest.Interface) program {
	key := func(name string) string { return s.dir.path(keysDir, name) }
	return program{
		// It keeps no state, and would wait a minute for open watches.
		name: "kube-apiserver", path: path, dir: s.dir.path(socketDir),
		env: controlPlaneEnvironment(), grace: 100 * time.Millisecond,
		args: append([]string{
			"--etcd-servers=" + etcdClientURL,
			"--bind-address=127.0.0.1", "--secure-port=" + strconv.Itoa(port),
			"--tls-cert-file=" + key("server.crt"), "--tls-private-key-file=" + key("server.key"),
			"--token-auth-file=" + key("tokens.csv"), "--anonymous-auth=false", "--authorization-mode=RBAC",
			"--service-account-issuer=https://kubernetes.default.svc",
			"--service-account-key-file=" + key("accounts.key"),
			"--service-account-signing-key-file=" + key("accounts.key"),
			// Without these, it needs a default route to find its own address.
			"--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none",
			"--service-cluster-ip-range=10.0.0.0/24", "--enable-priority-and-fairness=false", "--profiling=false",
		}, footprintFlags()...),
		ready: func(ctx context.Context) error { return api.Get().AbsPath("/readyz").MaxRetries(0).Do(ctx).Error() },
	}
}

// writeCredentials writes the API server's keys if necessary, and a kubeconfig for its port.
// It returns a client.
func (s *supervisor) writeCredentials(port int) (rest.Interface, error) {
	certificate, err := s.dir.ensureAPIServerKeys(time.Now())
	if err != nil {
		return nil, err
	}
	if err := atomicfile.WriteExclusive(s.dir.path(keysDir, "tokens.csv"),
		[]byte(s.state.KubeToken+",epx,epx,system:masters\n")); err != nil {
		return nil, err
	}

	const name = "epx"
	kubeconfig, err := clientcmd.Write(clientcmdapi.Config{
		Clusters: map[string]*clientcmdapi.Cluster{
			name: {Server: "https://" + loopback(port), CertificateAuthorityData: certificate},
		},
		AuthInfos: map[string]*clientcmdapi.AuthInfo{name: {Token: s.state.KubeToken}},
		Contexts: map[string]*clientcmdapi.Context{
			name: {Cluster: name, AuthInfo: name, Namespace: metav1.NamespaceDefault},
		},
		CurrentContext: name,
	})
	if err != nil {
		return nil, err
	}

	if err := atomicfile.WriteExclusive(s.dir.Kubeconfig(), kubeconfig); err != nil {
		return nil, err
	}

	cfg, err := clientcmd.RESTConfigFromKubeConfig(kubeconfig)
	if err != nil {
		return nil, err
	}

	cfg.QPS = -1
	c, err := discovery.NewDiscoveryClientForConfig(cfg)
	if err != nil {
		return nil, err
	}
	return c.RESTClient(), nil
}

// ensureAPIServerKeys generates the keys of the API server that are missing, and returns its
// certificate. It replaces a certificate that is not valid now, such as one that an earlier release
// generated while the clock was ahead. Only the kubeconfig trusts it, and each start writes that again.
func (d Dir) ensureAPIServerKeys(now time.Time) (certificate []byte, err error) {
	if _, err := ensureKey(d.path(keysDir, "accounts.key"), keyutil.MakeEllipticPrivateKeyPEM); err != nil {
		return nil, err
	}

	const host = "127.0.0.1"
	certFile, keyFile := d.path(keysDir, "server.crt"), d.path(keysDir, "server.key")
	if _, err := publictls.Check(host, certFile, keyFile, now); err == nil {
		return os.ReadFile(certFile)
	}

	key, err := publictls.NewKey()
	if err != nil {
		return nil, err
	}
	if certificate, err = publictls.SelfSign(host, key, now); err != nil {
		return nil, err
	}

	// If only the key gets written, it does not match the certificate, and the next start repeats this.
	if err := atomicfile.WriteExclusive(keyFile, key); err != nil {
		return nil, err
	}
	return certificate, atomicfile.WriteExclusive(certFile, certificate)
}

// ensureKey returns the key in the file at path, which it generates if the file is missing.
func ensureKey(path string, generate func() ([]byte, error)) ([]byte, error) {
	key, err := os.ReadFile(path)
	if !errors.Is(err, fs.ErrNotExist) {
		return key, err
	}

	if key, err = generate(); err != nil {
		return nil, err
	}
	return key, atomicfile.WriteExclusive(path, key)
}

// applyCRDs installs or upgrades the CustomResourceDefinitions, and blocks until the API server
// lists their resources.
func applyCRDs(ctx context.Context, api rest.Interface) error {
	files, err := fs.Glob(config.CRDs, "crd/*")
	if err != nil {
		return err
	}

	var plurals []string
	for _, file := range files {
		body, err := config.CRDs.ReadFile(file)
		if err != nil {
			return err
		}

		_, plural, _ := strings.Cut(strings.TrimSuffix(file, ".yaml"), "_")
		plurals = append(plurals, plural)
		err = api.Patch(types.ApplyPatchType).AbsPath("/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
			plural+"."+v1alpha1.Group).
			Param("fieldManager", "epx").Param("force", "true").Body(body).Do(ctx).Error()
		if err != nil {
			return fmt.Errorf("applying the definition of %s: %w", plural, err)
		}
	}

	err = wait.PollUntilContextTimeout(ctx, 25*time.Millisecond, startTimeout, true, func(context.Context) (bool, error) {
		// This is the discovery that the operator's client uses, which can lag behind that of a
		// single group.
		_, lists, _ := discovery.NewDiscoveryClient(api).ServerGroupsAndResources()
		i := slices.IndexFunc(lists, func(l *metav1.APIResourceList) bool {
			return l.GroupVersion == v1alpha1.GroupVersion().String()
		})
		return i >= 0 && !slices.ContainsFunc(plurals, func(plural string) bool {
			return !slices.ContainsFunc(lists[i].APIResources, func(r metav1.APIResource) bool {
				return r.Name == plural
			})
		}), nil
	})
	if err != nil {
		return fmt.Errorf("waiting for the API server to serve %s: %w", v1alpha1.Group, err)
	}
	return nil
}
