package manifests

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/issuer"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
	api "github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const (
	caSecret         = "egress-proxies-inspection-ca"
	gatewayAPISecret = "egress-proxies-gateway-api-tls"
	inspecting       = "gateway: {enabled: true}\ninspection: {enabled: true}\n"
)

func inspectionSecrets(t *testing.T, c client.Client) (data []map[string][]byte) {
	t.Helper()
	for _, name := range []string{caSecret, gatewayAPISecret} {
		s := &corev1.Secret{}
		must(t, c.Get(t.Context(), client.ObjectKey{Namespace: system, Name: name}, s))
		data = append(data, s.Data)
	}
	return data
}

// gatewayArg returns the value of a flag in the gateway's Pod. If the flag is repeated, the last
// value counts.
func (o objects) gatewayArg(t *testing.T, flag string) (value string) {
	for _, arg := range o.gatewayPod(t).Spec.Containers[0].Args {
		if v, ok := strings.CutPrefix(arg, flag+"="); ok {
			value = strings.ReplaceAll(v, "$(POD_NAMESPACE)", system)
		}
	}
	return value
}

// checkInspection runs the operator of o, and requests an intermediate certificate with the URL,
// the CA file and the token of the gateway's Pod. A strict client must accept the result with the
// CA that the plain API publishes.
func checkInspection(t *testing.T, c client.Client, o objects) {
	address, pod := ports.Address(t), o.gatewayPod(t)
	op := start(t, c, o, "providers: []\n", "--gateway-api-bind-address", address)
	plain, err := api.New(api.Options{BaseURL: "http://" + op.api, Token: token})
	must(t, err)
	var access api.Access
	eventually.Succeeds(t, "the plain API", func() (err error) { access, err = plain.Access(t.Context()); return err })

	trusted, err := os.ReadFile(strings.NewReplacer(mounted(t, c, pod)...).Replace(o.gatewayArg(t, "--api-ca-file")))
	must(t, err)
	transport := &http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: x509.NewCertPool()}, DisableKeepAlives: true,
		DialContext: func(ctx context.Context, network, service string) (net.Conn, error) {
			if service != "egress-proxies-discovery."+system+".svc:8091" {
				t.Errorf("the gateway connects to %s", service)
			}
			return new(net.Dialer).DialContext(ctx, network, address)
		},
	}
	transport.TLSClientConfig.RootCAs.AppendCertsFromPEM(trusted)

	url, bearer := o.gatewayArg(t, "--api")+gatewayapi.SignPath+gatewayapi.Query("g"), strings.Replace(gatewayToken(t, c, pod)[0], "GATEWAY_TOKEN=", "Bearer ", 1)
	certificates := issuer.New(issuer.Options{Sign: func(ctx context.Context, key []byte) ([][]byte, error) {
		body, _ := json.Marshal(gatewayapi.SignRequest{PublicKey: key})
		request, _ := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
		request.Header.Set("Authorization", bearer)
		response, err := transport.RoundTrip(request)
		if err != nil {
			t.Log(err)
			return nil, err
		}
		defer response.Body.Close()
		var signed gatewayapi.SignResponse
		err = json.NewDecoder(response.Body).Decode(&signed)
		return signed.Chain, err
	}})

	certificates.SetAuthority("any")
	go certificates.Run(t.Context())
	must(t, certificates.Await(t.Context()))
	leaf, err := certificates.Certificate("shop.example")
	must(t, err)

	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, "ca"), []byte(access.CACertificate), 0o600))
	for i, der := range leaf.Certificate {
		must(t, os.WriteFile(filepath.Join(dir, fmt.Sprint(i)), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600))
	}

	verify := exec.Command("openssl", "verify", "-x509_strict", "-purpose", "sslserver", "-trusted", "ca", "-untrusted", "1", "0")
	verify.Dir = dir
	if out, err := verify.CombinedOutput(); err != nil {
		t.Errorf("openssl verify: %v\n%s", err, out)
	}
	op.stop(t)
}

func TestInspection_WorksWithTheChartAndKeepsItsSecrets(t *testing.T) {
	c, values := newClient(t, config), valuesFile(t, inspecting)
	release(t, c, "--set", "gateway.enabled=true")
	mustHelm(t, "upgrade", name, operatorChart, "--values", values)
	checkInspection(t, c, decode(t, mustHelm(t, "get", "manifest", name)))

	first := inspectionSecrets(t, c)
	for _, args := range [][]string{
		{"upgrade", name, operatorChart, "--values", values},
		{"rollback", name, "1"},
		{"uninstall", name},
		{"install", name, operatorChart, "--values", values},
	} {
		if mustHelm(t, args...); !reflect.DeepEqual(inspectionSecrets(t, c), first) {
			t.Fatalf("helm %s changed a Secret", args[0])
		}
	}
}

func TestInspection_WorksWithTheComponentAndKeepsItsSecrets(t *testing.T) {
	c, o := newClient(t, config), kustomizeWith(t, "components/gateway", "components/inspection")
	install(t, c, "default")
	for _, secret := range []string{gatewayName, caSecret, gatewayAPISecret} {
		s := &corev1.Secret{Namespace: system, Name: secret}
		t.Cleanup(func() { _ = c.Delete(context.WithoutCancel(t.Context()), s) })
	}

	r := newReader(t, adminKubeconfig(t))
	r.follow([]string{"make token-secret TOKEN_SECRET=" + gatewayName, "make inspection-secrets"})
	first := inspectionSecrets(t, c)
	if r.follow([]string{"make inspection-secrets"}); !reflect.DeepEqual(inspectionSecrets(t, c), first) {
		t.Fatal("a second run changed a Secret")
	}
	checkInspection(t, c, o)

	r.follow(commands(t, "Inspection"))
	if bytes.Equal(inspectionSecrets(t, c)[0]["tls.key"], first[0]["tls.key"]) {
		t.Fatal("the commands of the page did not change the CA")
	}
	checkInspection(t, c, o)
}

func TestInspection_GatewayTrustsThePortThatItUses(t *testing.T) {
	const gateway, inspection, https = "components/gateway", "components/inspection", "components/discovery-tls"
	for _, c := range []struct {
		objects
		port, secret string
	}{
		{kustomizeWith(t, gateway, https, inspection), ":8091", gatewayAPISecret},
		{kustomizeWith(t, gateway, inspection, https), ":8090", "egress-proxies-discovery-tls"},
		{kustomizeWith(t, gateway, "components/gateway-api-tls", inspection), ":8091", gatewayAPISecret},
		{template(t, inspecting+"discovery: {tls: {existingSecret: mine}}"), ":8090", "mine"},
	} {
		url, volumes := c.gatewayArg(t, "--api"), c.gatewayPod(t).Spec.Volumes
		if !strings.HasPrefix(url, "https:") || !strings.HasSuffix(url, c.port) || len(volumes) != 1 ||
			volumes[0].Secret.SecretName != c.secret || len(volumes[0].Secret.Items) != 1 {
			t.Errorf("the gateway uses %s with %v, want the port %s and only ca.crt of %s", url, volumes, c.port, c.secret)
		}
	}
}

func TestInspection_MountsTheSitesCA(t *testing.T) {
	o := template(t, "gateway: {enabled: true}\ninspection: {enabled: true, siteCA: {existingConfigMap: '2024'}}")
	pod := o.gatewayPod(t).Spec
	volume := slices.IndexFunc(pod.Volumes, func(v corev1.Volume) bool { return v.ConfigMap != nil && v.ConfigMap.Name == "2024" })
	if volume < 0 || !slices.ContainsFunc(pod.Containers[0].VolumeMounts, func(m corev1.VolumeMount) bool {
		return m.Name == pod.Volumes[volume].Name && m.MountPath+"/ca.crt" == o.gatewayArg(t, "--site-ca-file")
	}) {
		t.Errorf("--site-ca-file is not in the ConfigMap: %v", pod)
	}
}
