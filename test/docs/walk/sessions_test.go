package walk

import (
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

const sessionGuide = "docs/guides/sessions.md"

// sessionExamples are the sections of clientGuide that choose sessions in code.
var sessionExamples = []string{"Sessions in requests", "Sessions in Scrapy", "Sessions in Crawlee"}

// TestSessionGuide_RealClients follows the guide and sessionExamples with a fresh demo for each
// kind of site. The demo's own site speaks plain HTTP, so only the second one makes the clients
// open tunnels and keep them alive.
func TestSessionGuide_RealClients(t *testing.T) {
	root, env := readerEnvironment(t)
	require(t, "curl", "jq", "scrapy", "node", "npm", "ps", python, "/usr/lib/python3/dist-packages/requests/__init__.py")
	clients := installClients(t)
	for _, site := range []struct{ name, setUp string }{{"http", ":"}, {"https", httpsSite(t)}} {
		t.Run(site.name, func(t *testing.T) {
			steps, err := stepsOf(filepath.Join(root, sessionGuide))
			if err != nil {
				t.Fatal(err)
			}

			steps = withDemo(t, root, sessionGuide, append(steps, sessionExampleSteps(t, root)...))
			commands := len(steps)
			at := slices.IndexFunc(steps, func(st step) bool { return st.command == `eval "$(epx env)"` })
			if at < 0 {
				t.Fatalf("%s does not run epx env", sessionGuide)
			}
			steps = slices.Insert(steps, at+1, step{command: site.setUp})
			steps = slices.Insert(steps, 0, step{command: clients.use})

			t.Cleanup(func() { destroyLeftovers(t, root, clients.dir) })
			// No client has asked the gateway for anything but the sites.
			const targets = `api "$EGRESS_API/v1/usage?by=target" | jq -c '[.usage[].key | sub("^localhost$"; "127.0.0.1")] | unique'`
			cleanUp := len(steps) - 1
			steps = slices.Insert(steps, cleanUp, step{command: targets, want: []string{`["127.0.0.1"]`}})

			follow(t, root, env, sessionGuide, steps)
			fmt.Printf("proved: %d commands of %s, followed word for word with an %s site\n", commands, sessionGuide, site.name)
		})
	}
}

func sessionExampleSteps(t *testing.T, root string) (steps []step) {
	t.Helper()
	sections := sectionsOf(t, filepath.Join(root, clientGuide))
	for _, heading := range sessionExamples {
		if len(sections[heading]) == 0 {
			t.Fatalf("%s has no section %q", clientGuide, heading)
		}
		for _, st := range sections[heading] {
			st.page = clientGuide
			steps = append(steps, st)
		}
	}
	return steps
}

// installed is a directory with the installed clients, and the command that makes a shell use them.
type installed struct{ dir, use string }

// installClients installs the pinned npm packages. Node.js looks for packages in the parents of the
// guide's temporary directory.
func installClients(t *testing.T) installed {
	t.Helper()
	// t.TempDir is too long a name for the socket that Chromium creates below it.
	dir, err := os.MkdirTemp("", "guide") //nolint:usetesting // see above
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })

	if err := os.CopyFS(dir, os.DirFS("testdata")); err != nil {
		t.Fatal(err)
	}

	npm := exec.CommandContext(t.Context(), "npm", "ci", "--engine-strict", "--ignore-scripts", "--prefer-offline", "--no-audit", "--no-fund", "--no-update-notifier")
	npm.Dir = dir
	if out, err := npm.CombinedOutput(); err != nil {
		t.Fatalf("npm ci, which needs Node.js 26: %v\n%s", err, out)
	}

	if err := os.WriteFile(filepath.Join(dir, "python3"), []byte("#!/bin/sh\nexec "+python+` "$@"`+"\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	return installed{dir, fmt.Sprintf(`export TMPDIR='%[1]s' XDG_CONFIG_HOME='%[1]s' PATH='%[1]s':$PATH`, dir)}
}

// httpsSite starts a site that offers HTTP/2 and responds like the demo's. It returns a command that
// makes it a shell's $ORIGIN. The site has a name because Crawlee cannot use HTTP/2 with an address.
func httpsSite(t *testing.T) string {
	t.Helper()
	site := servers.Unstarted(t, servers.AnyPort, servers.EchoExit)
	site.EnableHTTP2 = true
	site.Config.ErrorLog = log.New(io.Discard, "", 0) // browsers abandon spare connections
	ca := startTLS(t, site, "localhost")
	return fmt.Sprintf("export ORIGIN=%s SSL_CERT_FILE='%[2]s' CURL_CA_BUNDLE='%[2]s' REQUESTS_CA_BUNDLE='%[2]s' NODE_EXTRA_CA_CERTS='%[2]s'",
		strings.Replace(site.URL, "127.0.0.1", "localhost", 1), ca)
}
