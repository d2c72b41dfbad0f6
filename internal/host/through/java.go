package through

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/netip"
	"path/filepath"
	"strconv"
	"strings"

	"software.sslmate.com/src/go-pkcs12"
)

// trustStoreName is the name of each file of WriteTrustStore.
const trustStoreName = "epx-trust.p12"

// Java describes how a JVM is to use the gateway.
type Java struct {
	// Proxy needs no credentials. If it is invalid, the JVM's proxy stays as it is.
	Proxy netip.AddrPort
	// NoProxy is the value of NO_PROXY.
	NoProxy string
	// TrustStore is a file of WriteTrustStore, or empty to leave the JVM's trust as it is.
	TrustStore string
	// Inherited is the inherited value of JAVA_TOOL_OPTIONS.
	Inherited string
}

// Variables returns JAVA_TOOL_OPTIONS, with a notice if it overrides an inherited trust store.
func (j Java) Variables() (variables map[string]string, notices []string) {
	options := j.Inherited
	set := func(name string, value any) {
		options += " " + quoteForJVM(fmt.Sprintf("-D%s=%v", name, value))
	}
	if j.Proxy.IsValid() {
		for _, scheme := range []string{"http", "https"} {
			set(scheme+".proxyHost", j.Proxy.Addr())
			set(scheme+".proxyPort", j.Proxy.Port())
		}
		set("http.nonProxyHosts", nonProxyHosts(j.NoProxy))
	}

	if j.TrustStore != "" {
		set("javax.net.ssl.trustStore", j.TrustStore)
		set("javax.net.ssl.trustStoreType", "PKCS12")
		isOuterRuns := strings.Contains(j.Inherited, trustStoreName)
		if strings.Contains(j.Inherited, "-Djavax.net.ssl.trustStore=") && !isOuterRuns {
			notices = append(notices,
				"replacing the trust store in JAVA_TOOL_OPTIONS; to keep its certificates, name them in SSL_CERT_FILE")
		}
	}
	return map[string]string{"JAVA_TOOL_OPTIONS": strings.TrimSpace(options)}, notices
}

// quoteForJVM protects white space and quotes. The JVM has no escape character, but joins quoted
// parts that touch.
func quoteForJVM(option string) string {
	if !strings.ContainsAny(option, " \t\r\n\v\f'\"") {
		return option
	}
	return `"` + strings.ReplaceAll(option, `"`, `"'"'"`) + `"`
}

// nonProxyHosts translates NO_PROXY into Java's patterns. It leaves out ranges and entries with a
// port, which Java cannot express.
func nonProxyHosts(noProxy string) string {
	var patterns []string
	for entry := range strings.SplitSeq(noProxy, ",") {
		host := strings.TrimLeft(entry, "*.")
		address, err := netip.ParseAddr(strings.Trim(host, "[]"))
		switch {
		case err == nil && address.Is6():
			patterns = append(patterns, "["+address.String()+"]")
		case err == nil:
			patterns = append(patterns, host)
		case host != "" && !strings.ContainsAny(host, "/:|*"):
			patterns = append(patterns, host, "*."+host)
		}
	}
	return strings.Join(patterns, "|")
}

// WriteTrustStore converts a PEM bundle into a trust store without a password, in the same directory.
func WriteTrustStore(bundle string) (path string, err error) {
	var entries []pkcs12.TrustStoreEntry
	for block, rest := pem.Decode(readTrust(bundle)); block != nil; block, rest = pem.Decode(rest) {
		// Java rejects the whole store if one certificate is malformed, and keeps only one of those
		// that share a name.
		if c, err := x509.ParseCertificate(block.Bytes); err == nil {
			entries = append(entries, pkcs12.TrustStoreEntry{Cert: c, FriendlyName: strconv.Itoa(len(entries))})
		}
	}

	store, err := pkcs12.Passwordless.EncodeTrustStoreEntries(entries, "")
	if err != nil {
		return "", err
	}

	path = filepath.Join(filepath.Dir(bundle), trustStoreName)
	return path, writeFile(path, store, readable)
}
