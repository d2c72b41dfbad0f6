package through

import (
	"net/netip"
	"os/exec"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/installed"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

func TestJava_TheJVMReadsTheOptionsAsMeant(t *testing.T) {
	tier.Standard(t)
	installed.Need(t, "java")

	const store = `/a home/it's "here".p12`
	variables := Java{
		Proxy:      netip.MustParseAddrPort("127.0.0.1:8118"),
		NoProxy:    ".corp.example,10.0.0.0/8,127.0.0.1:8090,192.0.2.1,::1,a|*",
		TrustStore: store,
		Inherited:  "-Dkept=yes -Dhttps.proxyPort=1 -Djavax.net.ssl.trustStore=old",
	}.Variables()

	java := exec.CommandContext(t.Context(), "java", "-XshowSettings:properties", "-version")
	java.Env = []string{"JAVA_TOOL_OPTIONS=" + variables["JAVA_TOOL_OPTIONS"]}
	out, err := java.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}

	for _, want := range []string{
		"kept = yes", "https.proxyHost = 127.0.0.1", "https.proxyPort = 8118", "http.proxyPort = 8118",
		"http.nonProxyHosts = corp.example|*.corp.example|192.0.2.1|[::1]", "javax.net.ssl.trustStore = " + store,
	} {
		if !strings.Contains(string(out), want+"\n") {
			t.Errorf("the JVM lacks %s:\n%s", want, out)
		}
	}
}
