package cli

import (
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/host"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/host/savedflags"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
)

func TestHost_WithANewDirectory(t *testing.T) {
	isolate(t)
	runSteps(t, nil, []step{
		{"serve", exit.Invalid, `unless you add --save`},
		{"serve https://vendor.test/list?token=hidden", exit.Invalid, `^[^?]*a list belongs after --proxies[^?]*$`},
		{"serve --tls-listen :0", exit.Invalid, `need --public-host`},
		{"up --public-host https://crawl.example", exit.Invalid, `--public-host must be`},
		{"up --container --detach", exit.Invalid, `--detach would end the container`},
		{"env", exit.Unreachable, `is not running`},
		{"down", 0, `is not running`},
		{"down --destroy", 0, `There is nothing to destroy`},
	})
}

func TestServe_RefusesTheDirectoryOfUp(t *testing.T) {
	stoppedUp(t)
	runSteps(t, nil, []step{{"serve --demo", exit.Failed, `belongs to epx up`}})
}

func TestSave_KeepsRepeatedFlagsAndPrices(t *testing.T) {
	flags := "--gateway-arg=--max-sessions=5 --gateway-arg=--access-log --price-per-gb=4.5 --price-per-hour=0.006 --tier=2"
	first := host.NewServe(&factory.Factory{})
	if err := first.ParseFlags(strings.Fields(flags)); err != nil {
		t.Fatal(err)
	}

	saved, err := savedflags.Of(first).Given()
	if err != nil {
		t.Fatal(err)
	}

	taken, err := savedflags.Of(host.NewServe(&factory.Factory{})).Take(saved)
	if err != nil || strings.ReplaceAll(strings.Join(taken, " "), "'", "") != flags {
		t.Errorf("the next start takes %q with the error %v, want %q", taken, err, flags)
	}
}
