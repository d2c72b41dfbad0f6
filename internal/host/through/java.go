package through

import (
	"fmt"
	"net/netip"
	"strings"
)

// jvmSpace has the characters that separate the options in JAVA_TOOL_OPTIONS.
const jvmSpace = " \t\r\n\v\f"

// Java describes how a JVM is to use the gateway.
type Java struct {
	// Proxy needs no credentials. If it is invalid, the JVM's proxy stays as it is.
	Proxy netip.AddrPort
	// NoProxy is the value of NO_PROXY.
	NoProxy string
	// TrustStore is a file of JavaTrust.Write, or empty to leave the JVM's trust as it is.
	TrustStore string
	// Inherited is the inherited value of JAVA_TOOL_OPTIONS.
	Inherited string
}

// Variables returns JAVA_TOOL_OPTIONS.
func (j Java) Variables() map[string]string {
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
	}
	return map[string]string{"JAVA_TOOL_OPTIONS": strings.TrimSpace(options)}
}

// quoteForJVM protects white space and quotes. The JVM has no escape character, but joins quoted
// parts that touch.
func quoteForJVM(option string) string {
	if !strings.ContainsAny(option, jvmSpace+`'"`) {
		return option
	}
	return `"` + strings.ReplaceAll(option, `"`, `"'"'"`) + `"`
}

// jvmProperty returns the value that options, in the syntax of JAVA_TOOL_OPTIONS, give to a system
// property. The last one counts.
func jvmProperty(options, name string) (value string) {
	var option []byte
	var quote byte
	for _, c := range []byte(options + " ") {
		switch {
		case quote != 0 && c == quote:
			quote = 0
		case quote == 0 && (c == '"' || c == '\''):
			quote = c
		case quote == 0 && strings.IndexByte(jvmSpace, c) >= 0:
			if v, found := strings.CutPrefix(string(option), "-D"+name+"="); found {
				value = v
			}
			option = option[:0]
		default:
			option = append(option, c)
		}
	}
	return value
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
