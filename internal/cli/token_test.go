package cli

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
)

// storedTokens is a file that epx has written. Every later release must read it.
const storedTokens = `tokens:
  - name: "no"
    namespaces:
      - crawl
    selector:
      country: "no"
    observer: true
    hosts:
      allow:
        - 2001:db8::1
        - xn--bcher-kva.example
      deny:
        - ads.xn--bcher-kva.example
    token: ABCDEFGHIJKLMNOPQRSTUVWXYZ
`

func TestTokens_BadInputChangesNothing(t *testing.T) {
	path := writeFile(t, stoppedUp(t), "keys/tokens.yaml", storedTokens)
	entry, _, _ := strings.Cut(storedTokens, "token: ")
	runSteps(t, nil, []step{
		{"create token a --allow-host=", exit.Invalid, `--allow-host must be one host`},
		{"create token a --deny-host *.example", exit.Invalid, `covers its subdomains`},
		{"create token a --leases --deny-host a.example", exit.Invalid, `--leases cannot be combined`},
		{"create token default", exit.Invalid, `must not be default`},
		{"create token no --deny-host a.example", exit.Invalid, `would remove; pass --allow-host`},
		{"create token a --context cluster", exit.Invalid, `--dry-run`},
		{"delete token no other", exit.NotFound, `there is no token other`},
		{"run --as= -- true", exit.Invalid, `--as is empty`},
		{"url --as no", exit.Unreachable, `not running`},
		{"create token no --dry-run --context cluster -n crawl --attr country=no --observer " +
			"--allow-host Bücher.example --allow-host [2001:DB8::1] --deny-host ads.bücher.example", 0,
			"^" + regexp.QuoteMeta(entry)},
		{"create token brief", 0, `Created the token brief`},
		{"get tokens", 0, `\nno .* country=no +crawl +true +false\n`},
		{"create token brief --observer", 0, `\nbrief .* true +false\n`},
		{"create token brief --leases", 0, `\nbrief .* false +true\n`},
		{"create token brief --observer", 0, `\nbrief .* true +true\n`},
		{"create token a --dry-run", 0, `\n    gatewayOnly: true\n`},
		{"create token a --dry-run --leases", 0, `name: a\n    token: `},
		{"delete token brief", 0, `Deleted the token brief`},
	})

	if file, _ := os.ReadFile(path); string(file) != storedTokens {
		t.Errorf("the file has become:\n%s", file)
	}
}

func TestCreateToken_NeedsAnIntactInstallation(t *testing.T) {
	isolate(t)
	runSteps(t, nil, []step{{"create token a", exit.Unreachable, `start it with epx up, or use epx serve for a list`}})
	writeFile(t, stoppedUp(t), "keys/tokens.yaml", storedTokens[:60])
	runSteps(t, nil, []step{{"create token a", exit.Failed, `tokens.yaml is damaged`}})
}
