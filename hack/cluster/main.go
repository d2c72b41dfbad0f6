//go:build linux

package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/egress-proxies/egress-proxies-operator/hack/cluster/node"
	"github.com/egress-proxies/egress-proxies-operator/hack/isolation"
	"github.com/egress-proxies/egress-proxies-operator/hack/needs"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane/assets"
)

func main() {
	var given node.Config
	os.Exit(isolation.Program[node.Config]{
		Kind: "cluster", Cgroups: true, Enter: enter, Up: node.Up,
		Flags: func(flags *flag.FlagSet) {
			flags.Func("pause", "`archive` (docker save) of the image that holds a Pod's namespaces; made by hack/image by default",
				isolation.File(func(path string) { given.Pause = path }))
			flags.Func("image", "`archive` (docker save) of images for Pods; may be repeated",
				isolation.File(func(path string) { given.Images = append(given.Images, path) }))
		},
		Unmet: func(bool) string { return needs.Missing(wanted, installer) },
		Plan:  func(ctx context.Context, o isolation.Options) (node.Config, error) { return plan(ctx, o, given) },
	}.Run())
}

func plan(ctx context.Context, o isolation.Options, c node.Config) (_ node.Config, err error) {
	c.Dir, c.Logs, c.Command = o.Dir, o.Logs, o.Command

	// A kubelet must not be newer than its API server.
	if c.ControlPlane, err = assets.EnsurePinned(ctx, os.Stderr); err != nil {
		return c, err
	}
	if c.Node, err = assets.EnsureNode(ctx, os.Stderr); err != nil || c.Pause != "" {
		return c, err
	}

	c.Pause = filepath.Join(o.Dir, "pause.tar")
	cmd := exec.CommandContext(ctx, "go", "run", "github.com/egress-proxies/egress-proxies-operator/hack/image", "pause", "-o", c.Pause)
	if out, err := cmd.CombinedOutput(); err != nil {
		return c, fmt.Errorf("making the pause image (without -pause this has to run inside of the repository): %w\n%s", err, out)
	}
	return c, nil
}

func enter(c node.Config) error {
	err := isolation.Enter(c.Dir, isolation.View{
		Cgroups:  true,
		Tunables: node.Tunables,
		// hides the sockets of the host's services, such as containerd and systemd
		Empty:   []string{"/run"},
		Private: c.ReplacedFolders(),
	})
	if err != nil {
		return err
	}
	return isolation.Network(node.Address)
}
