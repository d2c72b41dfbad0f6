//go:build unix

package cli

import "github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"

// partCases returns crawls whose losses are no whole pages.
func partCases() map[string]runCase {
	return map[string]runCase{
		"a rejected POST": {
			script: "curl -s -d a=1 'https://one-try.test/form?status=429'", counts: "0 1 0",
			flags: "--max-lost 0", code: exit.TooManyLost,
			says: "1 POST was lost to a rejection.* --repeat-posts PATH( --dry-run .* -f site.yaml to epx run)?; .* --session NAME",
		},
		"a rejected POST and an equal one that works": {
			script: "for status in 429 200; do curl -s -d a=1 -H \"X-Status: $status\" https://one-try.test/form; done", counts: "1 0 0",
			flags: "--max-lost 0", says: "1 POST was lost to a rejection.* --repeat-posts",
		},
		"two lost ranges of a file": {
			script: "for r in 0-9 20-29; do curl -s -r $r 'https://one-try.test/video?status=500'; done", counts: "0 2 0",
			flags: "--max-lost 0", code: exit.TooManyLost,
			says: `(?s)the run has 2 losses.*\(bytes=0-9: server_error, 500\)`,
		},
	}
}
