// Command controlplane prepares the Kubernetes binaries that the tests and the demo need.
//
//	go run ./hack/controlplane           prints the directory of etcd and kube-apiserver
//	go run ./hack/controlplane -tests    does the same, but accepts conda-forge's older programs,
//	                                     which must only be used with temporary data
//	go run ./hack/controlplane -node     prints the directory of kubelet, kube-controller-manager,
//	                                     kube-scheduler and kube-proxy
//	go run ./hack/controlplane -kubectl  prints the directory of kubectl
//	go run ./hack/controlplane -arch ARCH -o DIRECTORY
//	                                     builds etcd and kube-apiserver for a release
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane/assets"
)

func main() {
	tests := flag.Bool("tests", false, "install older programs from conda-forge instead of compiling, for data that is thrown away")
	node := flag.Bool("node", false, "prepare the binaries of a node and its controllers")
	kubectl := flag.Bool("kubectl", false, "prepare kubectl")
	arch := flag.String("arch", runtime.GOARCH, "architecture for -o")
	out := flag.String("o", "", "build etcd and kube-apiserver for Linux into this absolute directory")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()

	ensure := assets.EnsurePinned
	switch {
	case *node && *kubectl:
		fmt.Fprintln(os.Stderr, "controlplane: -node and -kubectl are two folders: ask for one of them")
		os.Exit(2)
	case *out != "":
		ensure = func(ctx context.Context, progress io.Writer) (string, error) {
			return *out, assets.Build(ctx, *arch, *out, progress)
		}
	case *node:
		ensure = assets.EnsureNode
	case *kubectl:
		ensure = assets.EnsureKubectl
	case *tests:
		ensure = assets.Ensure
	}

	dir, err := ensure(ctx, os.Stderr)
	if err != nil {
		fmt.Fprintln(os.Stderr, "controlplane:", err)
		os.Exit(1)
	}
	fmt.Println(dir)
}
