package cli

import (
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/route"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/authority"
)

func TestDoctor_StopsAtTheFirstBrokenLink(t *testing.T) {
	serveReport(t, gatewayapi.Report{}, func(o *server.Options) {
		o.Fleet.Apply(&fleet.Proxy{
			Key:        types.NamespacedName{Namespace: "default", Name: "new"},
			Attributes: map[string]string{"state": "new"},
		})
	})

	runSteps(t, nil, []step{
		{"doctor shop.example", exit.Invalid, `URL must begin with http`},
		{"doctor --compare", exit.Invalid, `--compare needs a URL`},
		{"doctor --region fsn1", exit.Invalid, `--region needs --provider`},
		{"doctor --provider own", exit.Invalid, `--provider also needs the cluster`},
		{"doctor --attr contry=de", exit.Failed, `^(ok .*\n){4}failed +selector .* none has the attribute contry.*\n$`},
		{"doctor --attr state=new -o json", exit.Failed, `"check": "health",\s+"result": "failed"`},
	})
}

func TestDoctor_WarnsOfACAThatIsNotValidByThisClock(t *testing.T) {
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	ca, _, err := authority.Generate(now)
	if err != nil {
		t.Fatal(err)
	}

	for years, warns := range map[int]bool{-20: true, 0: false, 20: true} {
		if err := route.CheckCADates(string(ca), now.AddDate(years, 0, 0)); (err != nil) != warns {
			t.Errorf("%d years later: %v", years, err)
		}
	}

	if err := route.CheckCADates("", now); err != nil {
		t.Errorf("without a CA: %v", err)
	}
}
