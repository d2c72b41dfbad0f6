package console

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
)

// usageRows counts the rows of usage that asGateway has numbered, in all tests.
var usageRows atomic.Uint64

// asGateway calls the API as a gateway does. The browser test uses a real one.
func (x *rig) asGateway(method, path string, body any) (*http.Response, error) {
	if report, ok := body.(gatewayapi.Report); ok {
		rows := uint64(len(report.Usage))
		report.FirstUsage = 1 + usageRows.Add(rows) - rows
		body = report
	}

	var encoded bytes.Buffer
	if body != nil {
		json.MarshalWrite(&encoded, body)
	}
	r, _ := http.NewRequestWithContext(x.Context(), method, x.apiURL+path+gatewayapi.Query("gateway"), &encoded)
	r.Header.Set("Authorization", "Bearer "+gatewayToken)
	return (&http.Transport{DisableKeepAlives: true}).RoundTrip(r)
}

func (x *rig) post(path string, body any) {
	x.Helper()
	resp, err := x.asGateway(http.MethodPost, path, body)
	x.must(err)
	if resp.Body.Close(); resp.StatusCode != http.StatusOK {
		x.Fatalf("%s: %s", path, resp.Status)
	}
}

func (x *rig) carry(traffic ...gatewayapi.Usage) {
	x.Helper()
	x.post(gatewayapi.ReportPath, gatewayapi.Report{Uncounted: true, Usage: traffic})
}

// block keeps reporting blocked groups, because the operator forgets those of a silent gateway.
func (x *rig) block(blocks ...lease.Block) {
	go wait.Until(func() {
		x.ledger.ReportGateway(x.Context(), lease.GatewayReport{Gateway: "g", Blocked: blocks})
	}, time.Second, x.Context().Done())
}

// remember connects a gateway that has those recent requests.
func (x *rig) remember(requests ...gatewayapi.RecentRequest) {
	watch, err := x.asGateway(http.MethodGet, gatewayapi.WatchPath, nil)
	x.must(err)
	go func() {
		defer watch.Body.Close()
		for updates := jsontext.NewDecoder(watch.Body); ; {
			var u gatewayapi.Update
			if json.UnmarshalDecode(updates, &u) != nil {
				return
			}

			for _, q := range u.Recent {
				matching := slices.DeleteFunc(slices.Clone(requests), func(r gatewayapi.RecentRequest) bool {
					return r.Host != q.Site || q.Result != "" && r.Result != q.Result
				})
				if resp, err := x.asGateway(http.MethodPost, gatewayapi.RecentPath,
					gatewayapi.RecentResponse{ID: q.ID, Requests: matching, Standings: x.standingsAt(q.Hosts)}); err == nil {
					resp.Body.Close()
				}
			}
		}
	}()
}

func (x *rig) standingsAt(hosts []string) map[string][]gatewayapi.Standing {
	byHost := map[string][]gatewayapi.Standing{}
	for _, host := range hosts {
		byHost[host] = nil
		if s, has := x.passedOver.Load(host); has {
			byHost[host] = []gatewayapi.Standing{s.(gatewayapi.Standing)}
		}
	}
	return byHost
}

func (x *rig) inCooldown(host string, cause gatewayapi.SkipCause, proxies ...string) {
	x.passedOver.Store(host, gatewayapi.Standing{Proxies: proxies, Access: gatewayapi.InCooldown, Cause: cause})
}
