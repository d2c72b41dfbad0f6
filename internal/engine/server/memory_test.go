package server

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

func TestMemory_ShowsAPrincipalOnlyItsOwnRefusals(t *testing.T) {
	f := newPacedFixture(t)
	near := f.server.o.Fleet.Get(types.NamespacedName{Namespace: "ns", Name: "near"})
	refusal := func(key string) gatewayapi.Treatment {
		return gatewayapi.Treatment{
			Namespace: "ns", Site: key, Principal: "a",
			Host: "other.example", Name: "ns/near", ID: near.LeaseKey().ID(), Refused: true,
		}
	}
	f.asGateway(t, http.MethodPost, gatewayapi.ReportPath, gatewayapi.Report{
		Treatments: []gatewayapi.Treatment{refusal("other.example"), refusal("owner other.example key")},
	})
	count := func(principal, query string) int {
		return strings.Count(f.callAs(t, principal, "GET /v1/memory"+query, "").text, `"address":"`+near.Endpoint.Address())
	}
	later := "?since=" + f.clock.Now().Add(time.Minute).UTC().Format(time.RFC3339)

	if got := [4]int{count("a", ""), count("observer", ""), count("b", ""), count("a", later)}; got != [4]int{1, 1, 0, 0} {
		t.Errorf("the owner, an observer, another principal and a later query see %v refusals", got)
	}
	if f.callAs(t, "a", "DELETE /v1/cooldowns?proxy=ns/near", ""); count("a", "") != 0 {
		t.Error("the refusal has outlasted the unban of its proxy")
	}
}
