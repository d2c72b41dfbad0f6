//go:build linux

package main

import (
	"context"
	_ "embed"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/template"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
	"github.com/egress-proxies/egress-proxies-operator/hack/needs"
)

//go:embed configs.tmpl
var configs string

//go:embed proxies.tmpl
var proxyConfigs string

// server is a program, and how to run it in the foreground.
type server struct {
	needs.Need
	// files names the templates in configs.tmpl or proxies.tmpl for the files that the program
	// reads. args is a template too.
	files []string
	args  string
	// output is the log that gets its standard output and error.
	output string
}

// servers returns the web servers that the row configures.
func (r row) servers() (found []server) {
	if r.Nginx != nil {
		found = append(found, server{needs.Need{Program: "nginx", Package: "nginx"}, []string{"nginx.conf"}, "-e stderr -c {{.Dir}}/nginx.conf", "error.log"})
	}
	if r.HAProxy != "" {
		found = append(found, server{needs.Need{Program: "haproxy", Package: "haproxy"}, []string{"haproxy.cfg", "sorted.lua"}, "-db -f {{.Dir}}/haproxy.cfg", accessLog})
	}
	if r.Apache != "" {
		found = append(found, server{needs.Need{Program: "apache2", Package: "apache2-bin"}, []string{"apache.conf"}, "-DFOREGROUND -f {{.Dir}}/apache.conf", "error.log"})
	}
	return found
}

// backends returns the servers that the row puts between its web server and the application.
func (r row) backends() (found []server) {
	if r.Varnish != "" {
		const args = "-F -j none -T none -n {{.Dir}}/varnish -a {{.Backend}} -f {{.Dir}}/varnish.vcl -s malloc,16m -p vsl_space=1m -p thread_pool_min=10"
		found = append(found, server{needs.Need{Program: "varnishd", Package: "varnish"}, []string{"varnish.vcl"}, args, backendLog})
	}
	if r.Express != "" {
		found = append(found, server{needs.Need{Program: "node", Package: "nodejs"}, []string{"server.js"}, "{{.Dir}}/server.js", backendLog})
	}
	return found
}

func fail2ban() server {
	return server{needs.Need{Program: "fail2ban-server", Package: "fail2ban"}, []string{"fail2ban.conf", "jail.conf"}, "-f -c {{.Dir}} start", fail2banLog}
}

func npm() needs.Need { return needs.Need{Program: "npm", Package: "npm"} }

// needed returns the programs and files without which the rows cannot run.
func needed(rows []row) []needs.Need {
	all := []needs.Need{{Program: "ip", Package: "iproute2"}}
	modules := []needs.Need{
		{Program: "/usr/lib/apache2/modules/mod_evasive20.so", Package: "libapache2-mod-evasive"},
		{Program: "/usr/lib/apache2/modules/mod_security2.so", Package: "libapache2-mod-security2"},
		{Program: "/usr/share/modsecurity-crs/owasp-crs.load", Package: "modsecurity-crs"},
	}
	add := func(n needs.Need) {
		if !slices.Contains(all, n) {
			all = append(all, n)
		}
	}

	for _, r := range rows {
		for _, s := range slices.Concat(r.servers(), r.backends()) {
			add(s.Need)
		}
		if r.Express != "" {
			add(npm())
		}
		if r.Frameworks {
			add(npm())
			add(needs.Need{Program: "ps", Package: "procps"}) // Crawlee measures its memory with it.
		}
		for _, module := range modules {
			if strings.Contains(r.Apache, module.Program) {
				add(module)
			}
		}
		if r.Client == chromium {
			add(needs.Need{Program: chromium, Package: chromium})
		}
		if r.Fail2ban != "" {
			add(fail2ban().Need)
			add(needs.Need{Program: "nft", Package: "nftables"})
		}
	}
	return all
}

// launch writes the server's files for a site, and starts it.
func (v server) launch(ctx context.Context, s *site) (*harness.Program, error) {
	return v.launchIn(ctx, s.Dir, s.Logs, s)
}

// launchIn is like launch, but executes the templates with any data.
func (v server) launchIn(ctx context.Context, dir, logs string, data any) (*harness.Program, error) {
	for _, name := range v.files {
		text, err := expand(`{{template "`+name+`" .}}`, data)
		if err != nil {
			return nil, err
		}
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			return nil, err
		}
	}

	args, err := expand(v.args, data)
	if err != nil {
		return nil, err
	}
	output, err := os.OpenFile(filepath.Join(logs, v.output), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return nil, err
	}

	sandbox := harness.Sandbox{Dir: dir, Output: output}
	program, err := sandbox.Launch(ctx, v.Program, []string{"PATH=" + os.Getenv("PATH")}, strings.Fields(args)...)
	return program, errors.Join(err, output.Close())
}

// awaitListener blocks until a program accepts connections at an address.
func awaitListener(ctx context.Context, program *harness.Program, address string) error {
	return program.Await(ctx, startTime, func() error {
		conn, err := harness.Dial(ctx, address)
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

// expand executes a template, which can use those of configs.tmpl and proxies.tmpl.
func expand(text string, data any) (string, error) {
	nested := func(text string) (string, error) { return expand(text, data) }
	t, err := template.New("configs").Funcs(template.FuncMap{"expand": nested}).Parse(configs + proxyConfigs)
	if err != nil {
		return "", err
	}
	if t, err = t.New("row").Parse(text); err != nil {
		return "", err
	}

	var out strings.Builder
	err = t.Execute(&out, data)
	return out.String(), err
}
