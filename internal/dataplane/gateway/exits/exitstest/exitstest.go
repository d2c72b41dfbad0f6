// Package exitstest gives tests real tries, without an operator and without sockets. Inside a
// bubble of testing/synctest, the tries use the bubble's time.
package exitstest

import (
	"context"
	"crypto/sha256"
	"errors"
	"testing"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/ownership"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/accounting"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/pacing"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

// By default, a try goes to Host at Address, through a proxy of Namespace. Only Principal has a login.
const (
	Host      = "shop.test"
	Address   = Host + ":443"
	Namespace = "ns"
	Principal = "crawler"
)

// Fleet is an exits.Manager, with the parts that it shares with the stages of a gateway.
type Fleet struct {
	Manager *exits.Manager
	Sites   *site.Holder
	Usage   *accounting.Usage
	History *ownership.History
}

// Proxy returns an available proxy of Namespace. It has no address, so nothing can connect to it.
func Proxy(name string) gatewayapi.Proxy {
	return gatewayapi.Proxy{
		Namespace: Namespace,
		Name:      Namespace + "/" + name,
		ID:        name,
		Group:     "pool/main",
		Available: true,
		Serving:   true,
	}
}

// Client returns a client of Principal that accepts any proxy.
func Client() *exits.Client {
	return &exits.Client{Principal: Principal, Password: sha256.Sum256([]byte(Principal))}
}

// NewFleet returns a Fleet that has those proxies and no Site.
func NewFleet(proxies ...gatewayapi.Proxy) *Fleet {
	f := &Fleet{
		Sites:   &site.Holder{},
		Usage:   accounting.NewUsage(func() bool { return false }),
		History: ownership.NewHistory(),
	}
	f.Manager = exits.New(exits.Options{
		Transport: transport.New(transport.Options{}), Pacing: pacing.New(pacing.Options{}),
		Usage: f.Usage, Budgets: accounting.NewBudgets(""),
		Sites: f.Sites, CrawlDelay: func(string, string) time.Duration { return 0 }, MayRefetch: f.History.MayRefetch,
		ReportDue: timing.NewSignal(), Clock: clock.RealClock{}, Lease: leaseWithoutOperator,
	})

	login := gatewayapi.Login{Digest: Client().Password, Principal: gatewayapi.Principal{Name: Principal}}
	f.Manager.Apply(&gatewayapi.Update{
		Epoch:    "1",
		Settings: &gatewayapi.Settings{Logins: []gatewayapi.Login{login}},
		Proxies:  proxies,
	}, true)
	return f
}

func leaseWithoutOperator(context.Context, *gatewayapi.LeaseRequest) (*gatewayapi.LeaseResponse, error) {
	return nil, errors.New("there is no operator")
}

// SetSite makes spec the only Site, for Host in Namespace.
func (f *Fleet) SetSite(spec site.Spec) {
	spec.Namespace = Namespace
	spec.Name = "shop"
	spec.Hosts = []string{Host}
	f.Sites.Set(site.NewIndex([]*site.Spec{&spec}))
}

// Try begins an inspected try for a path at Host, through the proxy that pin names or through any
// proxy if pin is empty. It fails the test if no exit is free.
func (f *Fleet) Try(t testing.TB, pin, path string) *exits.Try {
	t.Helper()
	return f.TryAt(t, Host, pin, path)
}

// TryAt is Try for another host.
func (f *Fleet) TryAt(t testing.TB, host, pin, path string) *exits.Try {
	t.Helper()
	client := Client()
	client.Pin = pin
	page := exits.Page{Address: host + ":443", ServerName: host, Authority: host, Path: path, Use: ownership.AsSent}
	search := &exits.Search{}
	search.Begin(f.Manager, exits.Query{Client: client, Host: host, Page: page, Peer: patientPeer{}})

	try, refusal := search.Acquire(t.Context(), &exits.Need{})
	if refusal != nil {
		t.Fatalf("%s has got no exit: %+v", path, refusal)
	}
	return try
}

type patientPeer struct{}

func (patientPeer) Left() bool { return false }
