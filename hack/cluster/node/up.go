package node

import (
	"context"
	"errors"
	"os"

	"github.com/egress-proxies/egress-proxies-operator/hack/cluster/control"
	"github.com/egress-proxies/egress-proxies-operator/hack/components"
)

// Up starts a cluster and returns when a Pod can be created, which is when the Node is Ready and
// the default ServiceAccount exists. It prints each finished step and the elapsed time to standard
// error. It never stops a process, because the processes end with their namespaces.
func Up(ctx context.Context, c Config) (components.Command, error) {
	command := components.Command{Args: c.Command, Env: c.Env(), Socket: controlSocket}
	report := components.NewReport("cluster", os.Stderr)
	etcd, apiServer, containerd := c.etcd(), c.apiServer(), c.containerd()
	controllerManager, scheduler, kubelet, kubeProxy := c.controllerManager(), c.scheduler(), c.kubelet(), c.kubeProxy()
	command.Processes = []*components.Process{etcd, apiServer, controllerManager, scheduler, containerd, kubelet, kubeProxy}

	for _, stage := range [][]components.Step{
		{{Name: "certificates and configuration", Do: func(context.Context) error {
			return errors.Join(c.writeIdentities(), c.writeContainerd(), c.writeKubelet(), c.writeKubeProxy())
		}}},
		{
			{Name: "etcd and kube-apiserver", Do: components.InOrder(etcd.Start, apiServer.Start)},
			{Name: "containerd and images", Do: components.InOrder(containerd.Start, c.importImages)},
		},
		{
			{Name: "kube-controller-manager", Do: controllerManager.Start},
			{Name: "kube-scheduler", Do: scheduler.Start},
			{Name: "kubelet", Do: kubelet.Start},
			{Name: "kube-proxy", Do: kubeProxy.Start},
		},
		{
			{Name: "node ready", Do: c.nodeReady},
			{Name: "default service account", Do: c.serviceAccountExists},
			{Name: "service of the API server", Do: serviceAnswers},
		},
	} {
		if err := report.Together(ctx, stage...); err != nil {
			return command, err
		}
	}
	return command, nil
}

// Env returns the environment variables that the command gets.
func (c Config) Env() []string {
	return []string{
		"KUBECONFIG=" + c.Kubeconfig(),
		control.EnvSocket + "=" + controlSocket,
		"E2E_NODE_NAME=" + Name,
		"E2E_NODE_IP=" + Address,
		"E2E_POD_CIDR=" + podCIDR,
		"E2E_LOGS=" + c.Logs,
	}
}
