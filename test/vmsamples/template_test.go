package vmsamples

import (
	"net/netip"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode"

	"github.com/egress-proxies/egress-proxies-operator/config"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/installed"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// EC2 has the lowest limit for user data, and DigitalOcean has lost Droplets whose user data was
// not ASCII.
func TestTemplate_FitsEveryCloud(t *testing.T) {
	longest := strings.Repeat("x", 128)
	// These are the sizes of a 4,096-bit RSA key and its certificate.
	userData := strings.NewReplacer("${PROXY_PORT}", "65535", "${PROXY_USERNAME}", longest, "${PROXY_PASSWORD}", longest,
		"${PROXY_TLS_CERT}", strings.Repeat("x", 2800), "${PROXY_TLS_KEY}", strings.Repeat("x", 4400)).Replace(config.CloudInit)

	if !strings.HasPrefix(userData, "#cloud-config\n") {
		t.Error("the first line is not #cloud-config")
	}
	if strings.Contains(userData, "${") {
		t.Error("the template uses a variable that the operator does not substitute")
	}
	if len(userData) > 16000 {
		t.Errorf("the user data has %d bytes, want at most 16,000", len(userData))
	}
	if i := strings.IndexFunc(userData, func(r rune) bool { return r > unicode.MaxASCII }); i >= 0 {
		t.Errorf("the template is not ASCII at %.20q", userData[i:])
	}
}

func TestSquid_ParsesTheConfigurationWithoutWarnings(t *testing.T) {
	tier.Standard(t)
	installed.Need(t, "squid")

	for name, variables := range map[string][]string{"plain": withoutTLS, "TLS": newCertificate(t, ecdsaKey...).variables()} {
		file := filepath.Join(boot(t, variables, nil), "squid.conf")
		out, err := exec.CommandContext(t.Context(), "squid", "-k", "parse", "-f", file).CombinedOutput()
		if err != nil {
			t.Errorf("%s: %v\n%s", name, err, out)
		}
		for line := range strings.Lines(string(out)) {
			if strings.Contains(line, "WARNING") && !strings.Contains(line, "HTTP requires the use of Via") || strings.Contains(line, "ERROR") || strings.Contains(line, "FATAL") {
				t.Errorf("%s: %s", name, line)
			}
		}
	}
}

func TestTemplate_BlocksWhatTheLocalProviderBlocks(t *testing.T) {
	var squid, kernel []addressRange
	for line := range strings.Lines(config.CloudInit) {
		line = strings.TrimSpace(line)
		if list, ok := strings.CutPrefix(line, "acl inside dst "); ok {
			squid = append(squid, addressesOf(t, strings.Fields(list))...)
		}
		if list, ok := strings.CutPrefix(line, "ip daddr { "); ok {
			kernel = append(kernel, addressesOf(t, strings.Split(strings.TrimSuffix(list, " } reject"), ", "))...)
		}
	}

	// Check the edges of the listed ranges, one address of each /16, and addresses in the smaller
	// networks that the local provider's proxy rejects.
	var samples []netip.Addr
	for _, edge := range slices.Concat(squid, kernel) {
		samples = append(samples, edge.from, edge.to, edge.from.Prev(), edge.to.Next())
	}
	for i := range 1 << 16 {
		samples = append(samples, netip.AddrFrom4([4]byte{byte(i >> 8), byte(i), 77, 77}))
	}
	for _, name := range []string{
		"169.254.169.254", "168.63.129.16", "192.0.0.1", "192.0.2.1", "192.88.99.1", "198.51.100.1", "203.0.113.1",
		"::", "::1", "64:ff9b::a9fe:a9fe", "100::1", "2001::1", "2001:db8::1", "2002:a00:1::", "3fff::1", "5f00::1", "fd20:ce::254", "fe80::1", "ff02::1",
	} {
		samples = append(samples, netip.MustParseAddr(name))
	}

	policy := forwardproxy.DestinationPolicy{}
	for _, a := range samples {
		if !a.IsValid() || a == netip.IPv4Unspecified() || a == netip.AddrFrom4([4]byte{255, 255, 255, 255}) {
			continue // Squid gives these addresses another meaning
		}

		refused := policy.Check(a) != nil
		if a.Is4() && (containsAddress(squid, a) != refused || containsAddress(kernel, a) != refused) {
			t.Errorf("%s: refused by Squid %t, by the kernel %t, want %t", a, containsAddress(squid, a), containsAddress(kernel, a), refused)
		}
		// The IPv6 ranges that carry IPv4, such as 6to4 and NAT64, are rejected as a whole, because
		// such a VM has no IPv6.
		if a.Is6() && !a.Is4In6() && refused && !containsAddress(squid, a) {
			t.Errorf("%s is not refused", a)
		}
	}
}

// addressRange is a range of addresses of one family.
type addressRange struct{ from, to netip.Addr }

// addressesOf parses networks, single addresses and ranges.
func addressesOf(t *testing.T, list []string) (out []addressRange) {
	t.Helper()
	for _, s := range list {
		if from, to, ok := strings.Cut(s, "-"); ok {
			out = append(out, addressRange{netip.MustParseAddr(from), netip.MustParseAddr(to)})
			continue
		}
		n, err := netip.ParsePrefix(s)
		if err != nil {
			a := netip.MustParseAddr(s)
			n = netip.PrefixFrom(a, a.BitLen())
		}

		last := n.Addr().AsSlice()
		for i := n.Bits(); i < len(last)*8; i++ {
			last[i/8] |= 0x80 >> (i % 8)
		}
		to, _ := netip.AddrFromSlice(last)
		out = append(out, addressRange{n.Addr(), to})
	}
	return out
}

func containsAddress(list []addressRange, a netip.Addr) bool {
	for _, s := range list {
		if s.from.BitLen() == a.BitLen() && !a.Less(s.from) && !s.to.Less(a) {
			return true
		}
	}
	return false
}
