//go:build linux

package main

import (
	"context"
	"crypto/tls"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/issuer"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/authority"
)

// inspectTrustsTheCA checks the trust variables alone: the clients connect directly to a site whose
// certificate is like a gateway's.
func inspectTrustsTheCA(u *user) {
	if got := u.epx("url", "--inspect", "--attr",
		"country=de"); !strings.Contains(got, "//default,inspect,country=de:") {
		u.t.Errorf("the URL is %s", got)
	}
	key, _ := os.ReadFile(filepath.Join(u.dir, "keys/inspect-ca.key"))
	ca, err := authority.Parse([]byte(u.epx("ca")), key)
	if err != nil {
		u.t.Fatal(err)
	}
	certificates := issuer.New(issuer.Options{
		Sign: func(_ context.Context, key []byte) ([][]byte, error) { return ca.Sign(key, time.Now()) },
	})
	certificates.SetAuthority(ca.ID())
	go certificates.Run(u.t.Context())
	_ = certificates.Await(u.t.Context())
	certificate, err := certificates.Certificate("127.0.0.1")
	if err != nil {
		u.t.Fatal(err)
	}
	site := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, strings.Repeat("a", 40)+"\trefs/heads/page\n") // git understands this too
	}))
	site.TLS = &tls.Config{Certificates: []tls.Certificate{*certificate}}
	site.StartTLS()
	defer site.Close()

	direct := u.in(u.t, "NO_PROXY=127.0.0.1")
	for _, client := range [][]string{
		{"curl", "-sS"},
		{"wget", "-O-"},
		{"git", "ls-remote"},
		{"python3", "-c", "import sys, urllib.request as r; print(r.urlopen(sys.argv[1]).read())"},
		{"node", "-e", "require('https').get(process.argv[1], r => r.pipe(process.stdout))"},
	} {
		if _, err := exec.LookPath(client[0]); err != nil {
			u.t.Logf("%s is not installed", client[0])
			continue
		}
		direct.expect(0, "refs/heads/page", append(append([]string{"run", "--inspect"}, client...), site.URL)...)
	}
	if r := direct.run("", "run", "curl", "-sS", site.URL); r.code == 0 {
		u.t.Error("curl trusts the CA without --inspect")
	}
}
