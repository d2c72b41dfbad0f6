//go:build linux

package main

import (
	"context"
	"embed"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
)

//go:embed npm/package.json npm/package-lock.json
var npmPackages embed.FS

// installPackages installs the pinned npm packages into a parent of the sites' directories, where
// Node.js looks for them.
func installPackages(ctx context.Context, dir string) error {
	files, err := fs.Sub(npmPackages, "npm")
	if err != nil {
		return err
	}
	if err := os.CopyFS(dir, files); err != nil {
		return err
	}

	npm := exec.CommandContext(ctx, "npm", "ci", "--engine-strict", "--ignore-scripts", "--prefer-offline", "--no-audit", "--no-fund", "--no-update-notifier")
	npm.Dir = dir
	if out, err := npm.CombinedOutput(); err != nil {
		return fmt.Errorf("npm ci, which needs Node.js 26: %w\n%s", err, out)
	}
	return nil
}
