package cli

import (
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
)

func TestPool_CreateScaleAndRotate(t *testing.T) {
	runSteps(t, fakeCluster(t), []step{
		{"create pool de --provider nowhere", exit.Invalid, `--provider must be own`},
		{"create pool de --replicas -1", exit.Invalid, `must not be negative`},
		{"create pool de --port 8080 --probe-interval 9s --dry-run", 0, `(?s)kind: Secret.*interval: 9s.*port: 8080`},
		{"create pool de --fallback-machine-type=", exit.Invalid, `--fallback-machine-type is empty`},
		{
			"create pool de --fallback-machine-type big --dry-run", 0,
			`- name: preferred\s+- name: fallback\s+placement:\s+machineType: big\s+weight: 0`,
		},
		{"create pool de --rotate-after 1h --no-wait", 0, `replaces at most 10 proxies an hour.*\nCreated the pool de`},
		{"create pool de --dry-run", 0, `Leaving out the Secret de-auth`},
		{"scale de --replicas 1", exit.Invalid, `must be followed by pool`},
		{"scale pool de", exit.Invalid, `at least one of the flags`},
		{"scale pool de --min 2", exit.Invalid, `--min needs --max`},
		{"scale pool de --min 2 --max 4 --no-wait", 0, `(?s)spec.replicas: 1 -> \(unset\).*Scaled the pool de`},
		{"get pools", 0, `\nde +0/0 +2\.\.4 +own`},
		{"__complete rotate pool d", 0, `(?m)^de$`},
		{"rotate pool de --no-wait -o yaml", 0, v1alpha1.AnnotationReplace},
		{"rotate proxy de", exit.NotFound, `there is no proxy de`},
	})
}
