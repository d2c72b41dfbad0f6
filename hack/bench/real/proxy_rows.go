//go:build linux

package main

import "github.com/egress-proxies/egress-proxies-operator/hack/needs"

// proxyRow describes a real proxy. The templates of its servers are in proxies.tmpl, and are
// executed with a proxyCrawl.
type proxyRow struct {
	name, scheme string
	// proxy listens at proxyPort. parent, unless it is nil, listens at parentPort and carries the
	// proxy's connections.
	proxy  server
	parent *server
	// restartsParent says that the parent restarts in place of the proxy.
	restartsParent bool
	// setup is a shell command that runs in the crawl's directory first, and tools are the further
	// programs that the row needs.
	setup string
	tools []needs.Need
}

const proxyPort, parentPort = "3128", "3129"

func proxyRows() []proxyRow {
	program := func(name, debianPackage, args string, files ...string) server {
		return server{needs.Need{Program: name, Package: debianPackage}, files, args, debianPackage + ".log"}
	}
	privoxy := program("privoxy", "privoxy", "--no-daemon {{.Dir}}/privoxy.conf", "privoxy.conf")
	socksParent := program("microsocks", "microsocks", "-i {{.Address}} -p "+parentPort)
	// sshd insists on an absolute path.
	sshd := program("/usr/sbin/sshd", "openssh-server", "-D -e -f {{.Dir}}/sshd.conf", "sshd.conf")

	return []proxyRow{
		{name: "proxy_squid", scheme: "http", proxy: program("squid", "squid", "-N -n bench{{.Number}} -f {{.Dir}}/squid.conf", "squid.conf")},
		{name: "proxy_tinyproxy", scheme: "http", proxy: program("tinyproxy", "tinyproxy-bin", "-d -c {{.Dir}}/tinyproxy.conf", "tinyproxy.conf")},
		{name: "proxy_privoxy", scheme: "http", proxy: privoxy},
		{name: "proxy_privoxy_parent", scheme: "http", proxy: privoxy, parent: &socksParent, restartsParent: true},
		{name: "proxy_apache", scheme: "http", proxy: program("apache2", "apache2-bin", "-DFOREGROUND -f {{.Dir}}/forward.conf", "forward.conf")},
		{name: "proxy_microsocks", scheme: "socks5", proxy: program("microsocks", "microsocks", "-i {{.Address}} -p "+proxyPort)},
		{
			name: "proxy_ssh", scheme: "socks5", proxy: program("ssh", "openssh-client", "-N -F {{.Dir}}/ssh.conf {{.Address}}", "ssh.conf"), parent: &sshd,
			setup: "mkdir -p /run/sshd && ssh-keygen -q -t ed25519 -N '' -f key", tools: []needs.Need{{Program: "ssh-keygen", Package: "openssh-client"}},
		},
		{name: "proxy_chain", scheme: "http", proxy: program("node", "nodejs", "{{.Dir}}/chain.mjs", "chain.mjs"), tools: []needs.Need{npm()}},
	}
}

func (r proxyRow) needed() []needs.Need {
	all := append([]needs.Need{r.proxy.Need}, r.tools...)
	if r.parent != nil {
		all = append(all, r.parent.Need)
	}
	return all
}
