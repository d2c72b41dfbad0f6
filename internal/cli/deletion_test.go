package cli

import (
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
)

func TestDelete(t *testing.T) {
	runSteps(t, fakeCluster(t), []step{
		{"create pool de --no-wait", 0, `Created`},
		{"delete pool de typo", exit.NotFound, `there is no pool typo`},
		{"delete pool de", 0, `Deleted the pool de`},
		{"create pool de --dry-run", 0, `kind: Secret`}, // The pool's Secret is gone too.
		{"create vendor acme --endpoint 127.0.0.1:7777 --no-auth --no-wait --budget 5G/day", 0, `Created`},
		{"delete vendor acme", 0, `the deleted budget acme had spent 0 of 5G/day.*\nDeleted the vendor acme`},
		{"delete proxy acme", exit.NotFound, `there is no proxy acme`},
		{"delete budget acme", exit.NotFound, `there is no budget acme`},
		{"create site shop.example --no-wait", 0, `Created the site shop.example`},
		{"delete site shop.example --no-wait", 0, `Started to delete the site shop.example`},
	})
}
