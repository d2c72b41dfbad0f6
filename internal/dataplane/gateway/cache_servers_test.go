package gateway_test

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// These configurations serve ROOT, and log each request's path and status there. They leave all
// that concerns caches at the servers' defaults, and compress as Debian's packages do, which in
// nginx leaves out scripts.
const (
	nginxWithFiles = `daemon off; master_process off; pid nginx.pid; error_log stderr crit; events {}
		http {
			types { text/html html; application/javascript js; } default_type text/html; gzip on; SETTING
			log_format short '$uri $status'; access_log ROOT/access.log short;
			client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;
			server { listen ADDRESS ssl; ssl_certificate site.pem; ssl_certificate_key site.pem; root ROOT; }
		}`
	apacheWithFiles = `
		LoadModule mpm_event_module /usr/lib/apache2/modules/mod_mpm_event.so
		LoadModule authz_core_module /usr/lib/apache2/modules/mod_authz_core.so
		LoadModule mime_module /usr/lib/apache2/modules/mod_mime.so
		LoadModule filter_module /usr/lib/apache2/modules/mod_filter.so
		LoadModule deflate_module /usr/lib/apache2/modules/mod_deflate.so
		LoadModule ssl_module /usr/lib/apache2/modules/mod_ssl.so
		ServerName shop.test
		Listen ADDRESS
		User nobody
		Group nogroup
		DefaultRuntimeDir .
		PidFile apache.pid
		ErrorLog ROOT/error.log
		CustomLog ROOT/access.log "%U %>s"
		SSLEngine on
		SSLCertificateFile site.pem
		DocumentRoot ROOT
		TypesConfig /dev/null
		AddType text/javascript .js
		<Location /page>
			ForceType text/html
		</Location>
		AddOutputFilterByType DEFLATE text/html text/javascript
`
)

// writeScriptedPages returns a directory with so many pages. They share three scripts, which the
// browser runs only if they are intact.
func (w *tlsWeb) writeScriptedPages(pages int) (root string) {
	root, err := os.MkdirTemp("", "site") // unlike in TempDir, Apache's user can read it
	w.must(err)
	w.Cleanup(func() { os.RemoveAll(root) })
	w.must(os.Chmod(root, 0o755))
	w.must(os.Mkdir(filepath.Join(root, "page"), 0o755))
	write := func(path, content string) {
		path = filepath.Join(root, path)
		w.must(os.WriteFile(path, []byte(content), 0o644))
		// Apache changes the ETag of a file after its first second
		w.must(os.Chtimes(path, time.Time{}, time.Now().Add(-time.Hour)))
	}

	hash := sha256.Sum256([]byte(script))
	page := `<!doctype html><link rel="icon" href="data:,"><script>var count = 0</script>`
	for n := range 3 {
		write(fmt.Sprint(n, ".js"), script)
		page += fmt.Sprintf(`<script src="/%d.js" integrity="sha256-%s"></script>`,
			n, base64.StdEncoding.EncodeToString(hash[:]))
	}

	for n := range pages {
		write(numbered(n), page+`<script>document.title = count</script>`)
	}
	return root
}

func TestChromium_PaysForEachScriptOfARealServerAtMostTwice(t *testing.T) {
	needChromium(t)
	const pages = 5
	nginx, apache := []string{
		"nginx", "-p", ".", "-e", "stderr", "-c", "site.conf",
	}, []string{"apache2", "-X", "-d", ".", "-f", "site.conf"}
	for name, server := range map[string]struct {
		config, words string
		command       []string
	}{
		"nginx": {strings.Replace(nginxWithFiles, "SETTING", "", 1), ",cache", nginx},
		"nginx that compresses scripts": {
			strings.Replace(nginxWithFiles, "SETTING", "gzip_types application/javascript;", 1),
			",cache,mirror", nginx,
		},
		"Apache": {apacheWithFiles, ",cache", apache},
	} {
		t.Run(name, func(t *testing.T) {
			w := newTLSWeb(t, serveScripts)
			root := w.writeScriptedPages(pages)
			w.runSite("site.conf", strings.ReplaceAll(server.config, "ROOT", root),
				server.command[0], server.command[1:]...)

			for n, page := range w.startInspector(withCache).loadInNewContexts(server.words, "shop.test", pages) {
				if !strings.Contains(page, "<title>30000</title>") {
					t.Errorf("page %d has not run all of its scripts: %.200s", n, page)
				}
			}

			var log []byte
			eventually.True(t, "the server has logged each request for a script", func() bool {
				var err error
				log, err = os.ReadFile(filepath.Join(root, "access.log"))
				return err == nil && strings.Count(string(log), ".js ") >= 3*pages
			})

			for n := range 3 {
				count := func(status int) int { return strings.Count(string(log), fmt.Sprintf("/%d.js %d", n, status)) }
				w.want(fmt.Sprintf("the 200s and 304s for /%d.js", n),
					fmt.Sprint(count(http.StatusOK), count(http.StatusNotModified)), "2 3")
			}
		})
	}
}

// serveLikeS3 sends CORS fields and Vary only to a request with an Origin. Only the pages of
// other.test load the script with crossorigin.
func serveLikeS3(w http.ResponseWriter, v visit) {
	if v.Host != "cdn.test" {
		attribute := map[string]string{"other.test": "crossorigin"}[v.Host]
		fmt.Fprintf(w,
			`<!doctype html><link rel="icon" href="data:,"><title>refused</title><script %s src="https://cdn.test/app.js"></script>`,
			attribute)
		return
	}

	if v.Header.Get("Origin") != "" {
		w.Header().Set("Access-Control-Allow-Origin", "*")
		w.Header().Set("Vary", "Origin, Access-Control-Request-Headers, Access-Control-Request-Method")
	}

	w.Header().Set("Cache-Control", "max-age=3600")
	w.Header().Set("Content-Type", "text/javascript")
	io.WriteString(w, `document.title = "ran"`)
}

func TestChromium_RunsACORSScriptAfterAnotherSiteHasLoadedItPlainly(t *testing.T) {
	needChromium(t)
	w := newWeb(t, serveLikeS3)
	w.addExit("a")
	g := w.startInspector(withCache)
	for _, host := range []string{"shop.test", "other.test"} {
		for _, page := range g.loadInNewContexts(",cache", host, 3) {
			if !strings.Contains(page, "<title>ran</title>") {
				t.Errorf("a page of %s has not run the script: %s", host, page)
			}
		}
	}
	w.want("the fetches of the script", fmt.Sprint(w.count("/app.js")), "4") // two for each origin
}
