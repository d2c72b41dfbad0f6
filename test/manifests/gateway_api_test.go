package manifests

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
)

const (
	apiHost = "egress-proxies-discovery." + system + ".svc"
	// ownTokens are values with which the chart generates no Secret.
	ownTokens = "discovery.token.existingSecret=a,gateway.enabled=true,gateway.token.existingSecret=b"
)

// apiTarget returns the name of the operator's port to which the Service sends a port of its own.
func (o objects) apiTarget(t *testing.T, port string) string {
	t.Helper()
	all := find[corev1.Service](t, o, "Service", "egress-proxies-discovery").Spec.Ports
	i := slices.IndexFunc(all, func(p corev1.ServicePort) bool { return strconv.Itoa(int(p.Port)) == port })
	if i < 0 {
		t.Fatalf("the Service has no port %s: %+v", port, all)
	}
	return all[i].TargetPort.String()
}

// checkGatewayAPI runs the operator of o. The gateway's URL must lead to an HTTPS port that its CA
// file verifies, while crawlers and the gateways of an earlier revision still have plain HTTP.
func checkGatewayAPI(t *testing.T, c client.Client, o objects) {
	api, err := url.Parse(o.gatewayArg(t, "--api"))
	must(t, err)
	if api.Scheme != "https" || api.Hostname() != apiHost || o.apiTarget(t, api.Port()) != "gateway-api" {
		t.Fatalf("the gateway uses %s", api)
	}

	address := ports.Address(t)
	op := start(t, c, o, "providers: []\n", "--gateway-api-bind-address", address)
	eventually.True(t, "the plain API", func() bool { code, _ := get(t, "http://"+op.api+"/v1/proxies"); return code == http.StatusOK })
	if target := o.apiTarget(t, "8090"); target != "discovery" {
		t.Errorf("the Service sends port 8090 to %s", target)
	}

	trusted, err := os.ReadFile(strings.NewReplacer(mounted(t, c, o.gatewayPod(t))...).Replace(o.gatewayArg(t, "--api-ca-file")))
	must(t, err)
	dialer := &tls.Dialer{Config: &tls.Config{RootCAs: x509.NewCertPool(), ServerName: apiHost}}
	dialer.Config.RootCAs.AppendCertsFromPEM(trusted)
	eventually.Succeeds(t, "a verified handshake", func() error {
		conn, err := dialer.DialContext(t.Context(), "tcp", address)
		if err != nil {
			return err
		}
		return conn.Close()
	})
	op.stop(t)
}

func TestGatewayAPI_UsesTLSWithTheChart(t *testing.T) {
	c := newClient(t, config)
	release(t, c, "--set", ownTokens) // The gateway uses HTTP and there is no certificate.
	mustHelm(t, "upgrade", name, operatorChart, "--set", "gateway.enabled=true")
	checkGatewayAPI(t, c, decode(t, mustHelm(t, "get", "manifest", name)))
}

func TestGatewayAPI_UsesTLSWithTheComponent(t *testing.T) {
	c := newClient(t, config)
	install(t, c, "default")
	for _, secret := range []string{gatewayName, gatewayAPISecret} {
		s := &corev1.Secret{Namespace: system, Name: secret}
		t.Cleanup(func() { _ = c.Delete(context.WithoutCancel(t.Context()), s) })
	}

	newReader(t, adminKubeconfig(t)).follow([]string{"make token-secret TOKEN_SECRET=" + gatewayName, "make gateway-api-secret"})
	checkGatewayAPI(t, c, kustomizeWith(t, "components/gateway", "components/gateway-api-tls"))
}

func TestGatewayAPI_NamedSecretsKeepTheOutputStable(t *testing.T) {
	const secure = "https://" + apiHost + ":8091"
	for values, want := range map[string]string{
		ownTokens: "http://" + apiHost + ":8090",
		ownTokens + ",gateway.api.existingSecret=c":                                                                  secure,
		ownTokens + ",inspection.enabled=true,inspection.ca.existingSecret=d,gateway.api.existingSecret=c":           secure,
		ownTokens + ",inspection.enabled=true,inspection.ca.existingSecret=d,inspection.gatewayAPI.existingSecret=c": secure,
	} {
		render := func() string { return mustHelm(t, "template", name, operatorChart, "--set", values) }
		out := render()
		if out != render() {
			t.Errorf("%s: the output changes", values)
		}

		o := decode(t, out)
		if got := o.gatewayArg(t, "--api"); got != want {
			t.Errorf("%s: the gateway uses %s, want %s", values, got, want)
		}
		if want == secure && volume(t, o, "gateway-api-tls").Secret.SecretName != "c" {
			t.Errorf("%s: the operator does not use the named certificate", values)
		}

		notes := mustHelm(t, "install", name, operatorChart, "--dry-run=client", "--set", values)
		if strings.Contains(notes, "over plain HTTP") == (want == secure) {
			t.Errorf("%s: the notes are wrong about plain HTTP", values)
		}
	}
}

func TestGatewayAPI_LeavesPort8091ToCrawlersThatHaveIt(t *testing.T) {
	o := template(t, "gateway: {enabled: true}\ndiscovery: {service: {port: 8091}}")
	if api := o.gatewayArg(t, "--api"); api != "https://"+apiHost+":8092" || o.apiTarget(t, "8092") != "gateway-api" || o.apiTarget(t, "8091") != "discovery" {
		t.Errorf("the gateway uses %s", api)
	}
}
