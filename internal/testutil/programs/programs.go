// Package programs gives tests the programs of cmd/, built from the current source.
package programs

import (
	"context"
	"fmt"
	"os"
	"os/exec"
)

const commands = "github.com/egress-proxies/egress-proxies-operator/cmd/"

// Install copies the named programs, such as "epx", into dir, which it creates if necessary. It
// blocks while they are built.
//
// Unlike go build, go run keeps a linked program in the build cache, under a hash of its source and
// flags. So all test packages share one link, and none can get a stale program. The flag -exec
// makes go run copy the program instead of starting it.
func Install(ctx context.Context, dir string, names ...string) error {
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return err
	}

	for _, name := range names {
		cmd := exec.CommandContext(ctx, "go", "run", "-exec", "cp -f", commands+name, dir)
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("building %s: %w\n%s", name, err, out)
		}
	}
	return nil
}
