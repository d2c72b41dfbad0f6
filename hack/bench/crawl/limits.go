package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const (
	recordedSection = "/recorded/"
	// warmUp is the time for all clients to connect. phase is the length of each phase, except that
	// the operator is stopped for the time outage.
	warmUp, phase, outage = 3 * time.Second, 20 * time.Second, time.Minute
)

// team is a principal with a number of clients.
type team struct {
	name    string
	clients int
}

func (t team) token() string { return "token-of-the-team-" + t.name }

func teams() []team { return []team{{"large", 64}, {"small", 4}} }

// measureLimits crawls with two principals through two gateways. It first crawls until two pools
// have scaled, and then at a total rate of 20 a second while the operator and a gateway fail.
func measureLimits(ctx context.Context, sandbox *harness.Sandbox) error {
	const total = "rateLimit: {total: 20/s}"
	crawls, err := newCrawls(ctx, sandbox, []row{
		{name: "per_exit", site: "rateLimit: {perExit: 5/s}", exits: 1},
		{name: "total", site: "rateLimit: {total: 5/s}", exits: 1},
		// In mixed, each team uses both gateways. In apart, each team has its own.
		{name: "mixed", site: total, exits: 4, twoGateways: true},
		{name: "apart", site: total, exits: 4},
	}, true)
	if err != nil {
		return err
	}

	tokens := []byte("tokens:\n")
	for _, t := range teams() {
		tokens = fmt.Appendf(tokens, "- {name: %s, token: %s}\n", t.name, t.token())
	}
	if err := os.WriteFile(sandbox.File("tokens.yaml"), tokens, 0o600); err != nil {
		return err
	}

	s, err := startSystem(ctx, sandbox, crawls, "--operator-arg=--token-file="+sandbox.File("tokens.yaml"))
	if err != nil {
		return err
	}
	if err := s.startSecondGateway(ctx); err != nil {
		return err
	}

	return errors.Join(measureScaling(ctx, s, crawls[0], crawls[1]), measureTotal(ctx, s, crawls[2:]))
}

func measureScaling(ctx context.Context, s *system, perExit, total *crawl) error {
	harness.Note("crawling with autoscaling pools")
	if err := errors.Join(s.autoscale(ctx, perExit.object()), s.autoscale(ctx, total.object())); err != nil {
		return err
	}

	l, err := startLoad(ctx, s, perExit, total)
	if err != nil {
		return err
	}
	defer l.stop()

	harness.Wait(ctx, phase)
	grown, err := s.createdIn(perExit.object())
	if err != nil {
		return err
	}
	kept, err := s.createdIn(total.object())

	requests := func(c *crawl) float64 { return float64(len(l.seen[c].between(time.Time{}, time.Now()).all)) }
	return errors.Join(err,
		harness.AtLeast("per_exit_members", 6, "members of a pool of 1 to 6 whose requests wait for perExit").Report(float64(grown)),
		harness.AtMost("total_members", 1, "members of a pool of 1 to 6 whose requests wait for total").Report(float64(kept)),
		harness.AtLeast("per_exit_requests", 200, "requests through the first pool, of which one exit could send 100").Report(requests(perExit)),
		harness.AtLeast("total_requests", 90, "requests through the second pool, of the 100 that the Site allows").Report(requests(total)))
}

func (s *system) autoscale(ctx context.Context, name string) error {
	c, err := s.kubeClient()
	if err != nil {
		return err
	}
	const patch = `{"spec": {"replicas": null, "autoscaling": {"minReplicas": 1, "maxReplicas": 6, "loadPerProxy": 10}}}`
	pool := &v1alpha1.ProxyPool{Namespace: metav1.NamespaceDefault, Name: name}
	return c.Patch(ctx, pool, kube.RawPatch(types.MergePatchType, []byte(patch)))
}

func measureTotal(ctx context.Context, s *system, crawls []*crawl) (missed error) {
	l, err := startLoad(ctx, s, crawls...)
	if err != nil {
		return err
	}
	defer l.stop()
	harness.Wait(ctx, warmUp)

	waitPhase := func(err error) error {
		harness.Wait(ctx, phase)
		return err
	}
	for _, step := range []struct {
		name string
		run  func() error
		// fair says that the shares of the principals are checked. That needs a step in which the
		// operator distributes the rate, and no client has to move to another gateway.
		fair bool
	}{
		{name: "steady", fair: true, run: func() error { return waitPhase(nil) }},
		{name: "operator_stopped", run: func() error { return s.stopOperator(ctx, outage) }},
		{name: "operator_back", run: func() error { return waitPhase(nil) }},
		{name: "gateway_killed", run: func() error { return waitPhase(syscall.Kill(int(s.second.Process), syscall.SIGKILL)) }},
	} {
		harness.Note("crawling: %s", step.name)
		began := time.Now()
		if err := step.run(); err != nil {
			return errors.Join(missed, err)
		}

		for _, c := range crawls {
			name, seen := c.row.name+"_"+step.name, l.seen[c].between(began, time.Now())
			missed = errors.Join(missed,
				harness.AtMost(name+"_highest", 22, "most requests in any second").Report(seen.highestRate(time.Second)),
				harness.AtLeast(name+"_lowest", 18, "fewest requests a second in any ten seconds").Report(seen.lowestRate(10*time.Second)))
			for _, t := range teams() {
				if step.fair {
					share := harness.AtLeast(name+"_"+t.name+"_percent", 40, fmt.Sprintf("share of the principal with %d clients", t.clients))
					missed = errors.Join(missed, share.Report(seen.percentOf(t.name)))
				}
			}
		}
	}
	return missed
}

// load runs the clients of all teams, which request pages until the load is stopped.
type load struct {
	seen    map[*crawl]*arrivals
	cancel  context.CancelFunc
	running sync.WaitGroup
}

func startLoad(ctx context.Context, s *system, crawls ...*crawl) (*load, error) {
	var logins []client.Credentials
	for _, t := range teams() {
		login, err := s.login(ctx, t.token())
		if err != nil {
			return nil, err
		}
		logins = append(logins, login)
	}

	l := &load{seen: map[*crawl]*arrivals{}}
	ctx, l.cancel = context.WithCancel(ctx)
	for _, c := range crawls {
		l.seen[c] = &arrivals{}
		c.served.Handle("GET "+recordedSection+"{principal}", l.seen[c])
		_, options, _ := strings.Cut(c.user, ",")
		for i, t := range teams() {
			for j := range t.clients {
				own := newCrawler(c.route)
				own.Authorization = harness.ProxyAuthorization(logins[i].Username+","+options, logins[i].Password.Reveal())
				if c.twoGateways && j%2 == 0 || !c.twoGateways && i == 0 {
					own.Gateway = s.second.address
				}
				l.running.Go(func() { own.keepAsking(ctx, recordedSection+t.name, c.route.Gateway) })
			}
		}
	}
	return l, nil
}

func (l *load) stop() {
	l.cancel()
	l.running.Wait()
}

// keepAsking requests a page repeatedly until ctx ends. If its connection fails, it moves to the
// fallback gateway, as it would behind a Service.
func (c *crawler) keepAsking(ctx context.Context, path, fallback string) {
	defer c.Disconnect()
	for ctx.Err() == nil {
		if _, err := c.Get(ctx, path); err != nil {
			c.Gateway = fallback
			harness.Wait(ctx, pause)
		}
	}
}

func (s *system) login(ctx context.Context, token string) (client.Credentials, error) {
	api, err := client.New(client.Options{BaseURL: s.Up.API, Token: token})
	if err != nil {
		return client.Credentials{}, err
	}
	defer api.Close(ctx) //nolint:errcheck // it holds no lease
	access, err := api.Access(ctx)
	return access.Credentials, err
}
