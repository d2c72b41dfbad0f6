package gateway_test

import (
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

func TestRollout_OldAndNewPasswordsWorkWhileThePreviousTokenIsConfigured(t *testing.T) {
	r := newRig(t)
	r.addProxy("a")
	oldGateway, oldCredentials := r.startGateway(), r.access.Username+":"+r.access.Password.Reveal()
	open := oldGateway.connect("shop.test", "")

	r.stopAPI()
	r.newToken = "the-next-token-of-the-gateways"
	r.previousToken = gatewayToken
	r.startOperator()
	r.client, r.access = r.login(apiToken)
	newGateway := r.startGateway(func(o *gateway.Options) { o.Token = r.newToken })
	for name, g := range map[string]*replica{"old": oldGateway, "new": newGateway} {
		eventually.True(t, "the "+name+" gateway takes the new password", func() bool {
			return g.via("shop.test", "") == "a"
		})
		r.want("the old password at the "+name+" gateway", g.send("CONNECT shop.test:443", oldCredentials).proxy, "a")
	}
	if !open.works() || oldCredentials == newGateway.credentials("") {
		t.Fatal("the rotation has closed a tunnel, or has not changed the password")
	}

	r.stopAPI()
	r.previousToken = ""
	r.startOperator()
	eventually.True(t, "the old password is refused", func() bool {
		return newGateway.send("CONNECT shop.test:443", oldCredentials).StatusCode == http.StatusForbidden
	})
	r.want("the new password", newGateway.via("shop.test", ""), "a")
	if oldGateway.Stats().Connected {
		t.Error("the operator still serves the gateway with the old token")
	}
}

// silentLeader carries the calls to the operator. Once it is frozen, it leaves requests for leases
// unanswered.
type silentLeader struct {
	http.Transport
	frozen atomic.Bool
	asked  chan struct{}
}

func (l *silentLeader) RoundTrip(req *http.Request) (*http.Response, error) {
	if req.URL.Path != gatewayapi.LeasePath || !l.frozen.CompareAndSwap(true, false) {
		return l.Transport.RoundTrip(req)
	}
	close(l.asked)
	<-req.Context().Done()
	return nil, req.Context().Err()
}

func TestRollout_ANewSessionAsksTheNextLeaderWhenTheWatchOfASilentOneIsLost(t *testing.T) {
	r := newRig(t)
	r.addProxy("a")
	leader := &silentLeader{asked: make(chan struct{})}
	t.Cleanup(leader.CloseIdleConnections)

	g := r.startGateway(func(o *gateway.Options) { o.Network.Operator = leader })
	leader.frozen.Store(true)
	used := make(chan string)
	go func() { used <- g.via("shop.test", ",session=s,wait=30") }()
	<-leader.asked
	r.stopAPI()
	r.startOperator()
	r.want("the session", <-used, "a")
}
