package operator

import (
	"context"
	"errors"
	"net/http"
	"os"
	"time"

	"k8s.io/apimachinery/pkg/util/uuid"
	coordinationv1 "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/transport"
	"sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/egress-proxies/egress-proxies-operator/internal/operator/election"
)

// Leadership says what this replica may do now. The methods are documented at election.Elector.
// Only EachTerm blocks.
type Leadership interface {
	Serves() bool
	InTerm() bool
	CutOffSince() time.Time
	MayAct() bool
	WithinTerm(ctx context.Context) (context.Context, context.CancelFunc)
	EachTerm(ctx context.Context, run func(context.Context) error) error
}

// soleReplica is the Leadership of an operator without --leader-elect, which always leads.
type soleReplica struct{}

func (soleReplica) Serves() bool           { return true }
func (soleReplica) InTerm() bool           { return true }
func (soleReplica) CutOffSince() time.Time { return time.Time{} }
func (soleReplica) MayAct() bool           { return true }

func (soleReplica) WithinTerm(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithCancel(ctx)
}

func (soleReplica) EachTerm(ctx context.Context, run func(context.Context) error) error {
	return run(ctx)
}

// fenced returns a runnable that runs r only while this replica may act as the leader. r is stopped
// when the replica loses that right, and started again when it regains it.
func fenced(l Leadership, r manager.Runnable) manager.Runnable {
	return manager.RunnableFunc(func(ctx context.Context) error { return l.EachTerm(ctx, r.Start) })
}

// newElector returns the elector for o. It makes no request.
func newElector(mgr manager.Manager, o *Options, caches election.Caches, afterOutage bool) (*election.Elector, error) {
	host, err := os.Hostname()
	if err != nil {
		return nil, err
	}

	// The election shares its connection to the API server with the watches, so it notices when
	// that connection has died. It needs its own client, because its request timeout would end
	// every watch.
	agent := rest.DefaultKubernetesUserAgent() + "/leader-election"
	client, err := coordinationv1.NewForConfigAndClient(mgr.GetConfig(), &http.Client{
		Transport: transport.NewUserAgentRoundTripper(agent, mgr.GetHTTPClient().Transport),
		// This timeout is also sent to the API server, which then gives up the request too.
		Timeout: election.RequestTimeout(o.leaseDuration),
	})
	if err != nil {
		return nil, err
	}

	return election.New(election.Options{
		Leases: client.Leases(ownNamespace(o)), Name: o.leaderID, Identity: host + "_" + string(uuid.NewUUID()),
		Takeover: o.leaseDuration, AfterOutage: afterOutage, Caches: caches,
		Log: mgr.GetLogger().WithName("leaderelection").WithValues("lock", ownNamespace(o)+"/"+o.leaderID),
	}), nil
}

// electedManager is a manager whose election runs outside of it, because controller-runtime's own
// election ends the process when one term ends. The leader's runnables start at the first election.
type electedManager struct {
	manager.Manager
	elector *election.Elector
	// synced returns a channel that is closed once the Proxies and their Secrets have been read.
	synced func() <-chan struct{}
}

// Elected implements manager.Manager.
func (m electedManager) Elected() <-chan struct{} { return m.elector.Elected() }

// Add implements manager.Manager.
func (m electedManager) Add(r manager.Runnable) error {
	if isForLeader(r) {
		r = &after{m.Elected(), r}
	}
	return m.Manager.Add(r)
}

// isForLeader reports whether r runs only on the leader. As in controller-runtime, that is the case
// unless the runnable says otherwise.
func isForLeader(r manager.Runnable) bool {
	choice, ok := r.(manager.LeaderElectionRunnable)
	return !ok || choice.NeedLeaderElection()
}

// Start runs the manager until ctx ends or this replica loses the leadership for good. The election
// begins once the Proxies and their Secrets have been read, because a leader without them could do
// nothing. The Lease is released only after every runnable has stopped.
func (m electedManager) Start(ctx context.Context) error {
	managing, stopManaging := context.WithCancel(ctx)
	defer stopManaging()

	electing, stopElecting := context.WithCancel(context.WithoutCancel(ctx))
	defer stopElecting()

	lost := make(chan error, 1)
	go func() {
		defer close(lost)
		defer stopManaging()
		select {
		case <-m.synced():
			lost <- m.elector.Run(electing)
		case <-electing.Done():
		}
	}()

	err := m.Manager.Start(managing)
	stopElecting()
	return errors.Join(<-lost, err)
}
