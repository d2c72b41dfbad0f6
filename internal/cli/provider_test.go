package cli

import (
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
)

func TestCreateProvider_NamesTheInvalidInput(t *testing.T) {
	isolate(t)
	runSteps(t, nil, []step{
		{"create provider Cloud", exit.Invalid, `NAME must be`},
		{"create provider cloud --type kvm", exit.Invalid, `--type must be hetzner, aws`},
		{"create provider cloud --source-range here", exit.Invalid, `--source-range must be an address`},
		{"create provider cloud --max-instances -1", exit.Invalid, `must not be negative`},
		{"create provider cloud --network=", exit.Invalid, `--network must be a name`},
		{"create provider cloud --subnetwork global/networks/a", exit.Invalid, `--subnetwork must be a name`},
		{"create provider cloud --context production", exit.Invalid, `a cluster has its own`},
	})
}
