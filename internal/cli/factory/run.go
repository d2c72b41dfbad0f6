package factory

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strconv"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/egress-proxies/egress-proxies-operator/internal/host/runrecord"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/standalone"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

var (
	errRunEnded = errors.New("the run has ended")
	// errRunHasNoKube is the error of everything that needs Kubernetes, but is meant for epx run.
	errRunHasNoKube = noKubernetesError{errors.New("epx run has no Kubernetes API")}
)

// ofRun returns the gateway of another process's epx run, whatever the environment says.
func (in *Installation) ofRun(run runrecord.Run) *Installation {
	other := in.derive()
	other.run = &run
	other.flags = globalFlags{namespace: in.flags.namespace}
	other.homeOnce.Do(func() { other.home = cmp.Or(in.flags.namespace, run.Namespace) })
	return other
}

// RunFlag returns what a command line in advice needs to reach the same run, with a leading space.
// It is empty for any other installation.
func (in *Installation) RunFlag() string {
	if in.run == nil {
		return ""
	}
	return " --run=" + strconv.Itoa(in.run.PID)
}

// Run returns the epx run that commands are meant for, or nil.
func (in *Installation) Run() *runrecord.Run { return in.run }

func connectToRun(run *runrecord.Run) (*API, error) {
	// Any program can take the port of a run that has ended. A run that is still there after the
	// dial has had the port during it.
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, network, address)
		if err == nil && run.Ended() {
			_ = conn.Close()
			return nil, errRunEnded
		}
		return conn, err
	}

	c, err := client.New(client.Options{
		BaseURL:    run.API,
		Token:      run.Token,
		HTTPClient: &http.Client{Transport: &http.Transport{DialContext: dial}},
	})
	if err != nil {
		return nil, fmt.Errorf("the record of the run %d is damaged: %w", run.PID, err)
	}

	return &API{
		Client:      c,
		Where:       fmt.Sprintf("%s (epx run with the PID %d)", run.API, run.PID),
		Endpoints:   []string{run.API},
		TamperProof: true,
	}, nil
}

// IsAbsent reports whether there is no sign of an installation, not even of a stopped one. Any
// kubeconfig is such a sign, because an operator that is down looks like none. It connects to
// nothing.
func (in *Installation) IsAbsent() bool {
	if in.flags.apiURL != "" || in.flags.namesCluster() || in.program.Plugin {
		return false
	}

	if dir, err := in.Dir(); err == nil {
		if _, err := dir.Running(); dir.Used() || !errors.Is(err, standalone.ErrNotRunning) {
			return false
		}
	}

	_, err := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(
		clientcmd.NewDefaultClientConfigLoadingRules(), &clientcmd.ConfigOverrides{}).ClientConfig()
	return clientcmd.IsEmptyConfig(err)
}
