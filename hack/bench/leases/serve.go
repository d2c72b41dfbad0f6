package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"runtime"
	"runtime/debug"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/metrics"
	apiserver "github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
	"github.com/egress-proxies/egress-proxies-operator/internal/operator/election"
)

const pageSize = 500

// command is sent to a server on its standard input. The server encodes a list Marshal times, and
// then responds with a reading.
type command struct{ Marshal int }

// reading is a server's response. It has all CPU time that the process has used so far, and what it
// has allocated, in bytes and in objects.
type reading struct {
	Addr           string
	CPU            time.Duration
	Alloc, Mallocs uint64
}

func meters() reading {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return reading{CPU: harness.CPUTime(), Alloc: m.TotalAlloc, Mallocs: m.Mallocs}
}

// serve runs a server process with the API or the reference. It ends when its standard input is closed.
func serve(ctx context.Context, mode, location string) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()

	store := newFleet(fleetSize, smallPool, 0)
	list := preparedList(store, nil)
	leading := election.LeadingFor(24 * time.Hour).Serves
	ledger, err := lease.New(lease.Options{Fleet: store, Clock: clock.RealClock{}, Store: openStore(location, "served"), MayGrant: leading})
	if err != nil {
		return err
	}
	addr, err := listen(ctx, mode, store, ledger, leading, list)
	if err != nil {
		return err
	}

	go changeVerdicts(ctx, store)
	runtime.GC()
	err = harness.Obey(reading{Addr: addr}, func(c command) (reading, error) {
		err := marshalList(list, c.Marshal)
		// Turning the collector off waits for a running cycle, whose cost would otherwise fall
		// between two short turns.
		debug.SetGCPercent(debug.SetGCPercent(-1))
		return meters(), err
	})
	return errors.Join(err, storeProblem(ledger))
}

func listen(ctx context.Context, mode string, store *fleet.Store, ledger *lease.Ledger, leading func() bool, list referenceList) (string, error) {
	if mode == "reference" {
		l, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
		if err != nil {
			return "", err
		}
		go func() { _ = http.Serve(l, reference(preparedLeases(store), list)) }()
		return l.Addr().String(), nil
	}

	m, err := metrics.New(prometheus.NewRegistry(), store, ledger.Stats)
	if err != nil {
		return "", err
	}
	o := apiserver.Options{
		Token: harness.Token, RequireAuth: true, Fleet: store, Ledger: ledger, Clock: clock.RealClock{},
		Metrics: m, Leading: func() bool { return leading() && ledger.Ready() },
	}
	if mode == "besieged" {
		o.ReadHeaderTimeout, o.ReadTimeout, o.WriteTimeout, o.IdleTimeout = headerLimit, readLimit, writeLimit, idleLimit
	}
	api, err := apiserver.New(o)
	if err != nil {
		return "", err
	}

	go func() { _ = ledger.Start(ctx) }()
	listener := api.Listener("127.0.0.1:0", nil)
	go func() { _ = listener.Start(ctx) }()
	addr, err := listener.Addr(ctx)
	if err != nil {
		return "", err
	}
	return addr.String(), awaitStore(ledger)
}

// preparedList returns the page of proxies that follows after, as the API would return it.
func preparedList(store *fleet.Store, after *types.NamespacedName) referenceList {
	page, _ := store.Page(after, nil, pageSize, func(*fleet.Proxy) bool { return true })
	list := referenceList{Count: len(page), Continue: strings.Repeat("c", 24)}
	for _, p := range page {
		millis := p.Verdict.Latency.Milliseconds()
		list.Proxies = append(list.Proxies, referenceProxy{
			Namespace: p.Key.Namespace, Name: p.Key.Name, URL: p.Endpoint.URL(), IP: p.Endpoint.Host, Port: p.Endpoint.Port,
			Provider: p.Provider, Mode: string(p.Mode), Attributes: p.Attributes, Phase: string(p.Phase), Healthy: true,
			LatencyMillis: &millis, ExitAddress: p.ExitAddress, MaxConcurrentLeases: p.Cap,
		})
	}
	return list
}

// preparedLeases returns leases on proxies of the large pool.
func preparedLeases(store *fleet.Store) []referenceLease {
	last := keyOf(smallPool - 1)
	list := preparedList(store, &last)
	leases := make([]referenceLease, len(list.Proxies))
	for i, p := range list.Proxies {
		l := &leases[i]
		l.LeaseID, l.Epoch = fmt.Sprintf("%026d", i), strings.Repeat("E", 26)
		l.Proxy.referenceProxy, l.Proxy.Auth = p, &referenceAuth{Username: "crawler", Password: "correct-horse-battery"}
		l.Target = "shop.example"
		l.Proxy.ActiveLeases, l.ExpiresAt, l.TTLSeconds = 1, "2030-01-02T03:04:05.000Z", 300
	}
	return leases
}
