//go:build unix

package cli

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/installed"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/selfsigned"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

const javaCrawler = `
public class Crawl {
	public static void main(String[] urls) throws Exception {
		for (String url : urls) java.net.URI.create(url).toURL().openStream().close();
	}
}`

func TestRunJava_TrustsTheGatewayAndTheCAInItsOwnStore(t *testing.T) {
	tier.Standard(t)
	installed.Need(t, "javac")
	t.Parallel()

	respond := func(http.ResponseWriter, *http.Request) {}
	private := selfsigned.New(x509.Certificate{
		Subject: pkix.Name{CommonName: "service"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
	})
	service := servers.Unstarted(t, servers.AnyPort, respond)
	service.TLS = private.Config()
	service.StartTLS()

	r := newRunRig(t, map[string]http.HandlerFunc{"shop.test": respond})
	cacerts := filepath.Join(r.dir, "jdk", "lib", "security", "cacerts")
	if err := os.MkdirAll(filepath.Dir(cacerts), 0o755); err != nil {
		t.Fatal(err)
	}
	keytool := exec.CommandContext(t.Context(), "keytool", "-importcert", "-noprompt", "-storetype", "JKS",
		"-keystore", cacerts, "-storepass", "changeit", "-file", writeFile(t, r.dir, "service.crt", string(private.PEM)))
	if out, err := keytool.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}

	// The inherited password must not keep Java from reading a store that has none.
	r.env = []string{
		"JAVA_HOME=" + filepath.Join(r.dir, "jdk"), "NO_PROXY=127.0.0.1",
		"JAVA_TOOL_OPTIONS=-Djavax.net.ssl.trustStorePassword=changeit",
	}
	runCase{
		script: fmt.Sprintf("java %s https://shop.test/ %s", writeFile(t, r.dir, "Crawl.java", javaCrawler), service.URL),
		flags:  "--forward", counts: "1 0 0",
	}.check(t, r, r.inputs...)
}
