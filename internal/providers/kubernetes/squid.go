package kubernetes

import (
	"fmt"
	"strings"
)

const (
	configEnv  = "SQUID_CONF"
	runDir     = "/run/egress-proxy"
	authDir    = "/etc/egress-proxy"
	authFile   = "htpasswd"
	authHelper = "/usr/lib/squid/basic_ncsa_auth"
	// previousSuffix ends the name of the file with the previous password.
	previousSuffix = ".previous"

	authScriptEnv  = "SQUID_AUTH"
	authScriptFile = "auth.sh"
	// authScript is Squid's authentication helper. It asks the helper $1 about the password file $2,
	// and then about the previous one. It uses only the shell's built-in commands, so the image needs
	// nothing else and no password appears in the arguments of a process.
	authScript = `accepts() {
	[ -f "$2" ] && printf '%s %s\n' "$user" "$pass" | "$1" "$2" | { read -r result rest; [ "$result" = OK ]; }
}
while read -r user pass rest; do
	if accepts "$1" "$2" || accepts "$1" "$2` + previousSuffix + `"; then echo OK; else echo ERR; fi
done
`

	// maxDescriptors limits Squid's file descriptors. Otherwise Squid sizes its tables by the
	// node's limit, which is a billion on some nodes.
	maxDescriptors = 16384
)

// squidSettings holds the inputs from which a proxy's squid.conf is generated.
type squidSettings struct {
	port    int32
	auth    bool
	clients []span
	refused []span
	// runDir, authFile and helper override the default paths. Only tests set them.
	runDir, authFile, helper string
}

// command returns the container's command, which writes authScript and squid.conf into dir and execs
// Squid in the foreground, with important messages on standard error.
func command(dir string) []string {
	file := dir + "/squid.conf"
	write := func(variable, to string) string { return `printf '%s' "$` + variable + `" > ` + to + " && " }
	return []string{
		"/bin/sh", "-c",
		write(authScriptEnv, dir+"/"+authScriptFile) + write(configEnv, file) + "exec squid -N -d 1 -f " + file,
	}
}

// config returns the text of squid.conf. Its access rules apply in this order: allow only
// forward-proxy requests, only from the allowed networks, only with the credentials if there are
// any, and not to blocked destinations. The destination rule comes last, so that Squid resolves
// host names only for requests that have passed the other three.
func (s squidSettings) config() string {
	dir, auth, helper := or(s.runDir, runDir), or(s.authFile, authDir+"/"+authFile), or(s.helper, authHelper)
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }

	line("http_port %d tcpkeepalive=60,30,3", s.port)
	line("visible_hostname egress-proxy")
	line("pid_filename none")
	line("coredump_dir %s", dir)
	line("shutdown_lifetime 1 second")
	line("max_filedescriptors %d", maxDescriptors)
	line("pinger_enable off")
	line("netdb_filename none")

	// Log only to the standard streams. The -d flag sends errors to standard error, so Squid needs
	// no cache log file.
	line("cache_log /dev/null")
	line("logformat egress %%ts.%%03tu %%6tr %%>a %%Ss/%%03>Hs %%<st %%rm %%ru %%<a")
	line("acl spoken has request") // Keeps the kubelet's TCP probes, which send no request, out of the access log.
	line("access_log stdio:/dev/stdout logformat=egress spoken")

	line("cache deny all")
	line("cache_mem 0 MB")
	line("memory_pools off")
	line("client_db off")
	line("quick_abort_min 0 KB")
	line("quick_abort_max 0 KB")
	line("connect_timeout 15 seconds")

	// Omit the headers that would reveal the client or the proxy to the target site.
	line("via off")
	line("forwarded_for delete")
	line("httpd_suppress_version_string on")
	line("reply_header_access X-Cache deny all")
	line("reply_header_access X-Cache-Lookup deny all")
	line("reply_header_access Cache-Status deny all")
	// Squid adds a max-age to plain HTTP requests. Send the client's own Cache-Control instead, or none.
	line("acl has_cache_control req_header Cache-Control .")
	line("request_header_access Cache-Control deny all")
	line(`request_header_add Cache-Control "%%'{Cache-Control}>h" has_cache_control`)

	if s.auth {
		line("auth_param basic program /bin/sh %s/%s %s %s", dir, authScriptFile, helper, auth)
		// Squid otherwise caches one result for each user name, so that concurrent requests with
		// different passwords can get each other's results.
		line(`auth_param basic key_extras "%%{Proxy-Authorization}>h"`)
		line("auth_param basic children 4 startup=1 idle=1 queue-size=256 on-persistent-overload=ERR")
		line("auth_param basic realm egress-proxy")
		line("auth_param basic credentialsttl 10 seconds")
		line("auth_param basic casesensitive on")
		line("authenticate_ttl 5 minutes")
		line("authenticate_cache_garbage_interval 5 minutes")
		line("acl authenticated proxy_auth REQUIRED")
	}
	line("acl web proto HTTP")
	for _, n := range forSquid(s.clients) {
		line("acl clients src %s", n)
	}
	for _, n := range forSquid(s.refused) {
		line("acl refused dst %s", n)
	}
	line("http_access deny manager")
	line("http_access deny !CONNECT !web")
	if len(s.clients) > 0 {
		line("http_access deny !clients")
	}
	if s.auth {
		line("http_access deny !authenticated")
	}
	if len(s.refused) > 0 {
		line("http_access deny refused")
	}
	if !s.auth && len(s.clients) == 0 {
		// Plan rejects a proxy with neither credentials nor client networks. Deny everything in
		// case that check is ever bypassed.
		line("http_access deny all")
	}
	line("http_access allow all")
	return b.String()
}

func or(s, otherwise string) string {
	if s == "" {
		return otherwise
	}
	return s
}
