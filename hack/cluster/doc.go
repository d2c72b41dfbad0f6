// Command cluster runs a command in a real, temporary single-node Kubernetes cluster, and then
// removes the cluster:
//
//	go run ./hack/cluster [flags] -- COMMAND ARGS…
//
// It needs root on Linux and the Debian packages that hack/cluster/install installs. etcd,
// kube-apiserver, kube-controller-manager, kube-scheduler, kubelet and kube-proxy come from
// hack/controlplane. The cluster and the command run in private Linux namespaces. The command gets
// these environment variables:
//
//	KUBECONFIG            the administrator's kubeconfig
//	E2E_CLUSTER_CONTROL   the socket of hack/cluster/control, to stop, kill and start components
//	E2E_NODE_NAME, E2E_NODE_IP, E2E_POD_CIDR
//	E2E_LOGS              the directory of the components' logs, with the Pods' logs in pods/
//
// Pods can reach every address of the node, including any that the command adds, as with
// `ip addr add 198.51.100.10/32 dev lo`. They send DNS queries to E2E_NODE_IP, where no server
// listens unless the command starts one. External networks are unreachable.
//
// Interactive commands work, so you can explore the cluster with -- bash.
//
// It exits with the command's exit code, with 2 for a missing prerequisite or wrong usage, or with
// 1 if the cluster fails to start.
package main
