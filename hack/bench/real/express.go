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

//go:embed express/package.json express/package-lock.json
var expressPackages embed.FS

// installExpress installs the pinned npm packages into a parent of the sites' directories, where Node.js looks for them.
func installExpress(ctx context.Context, dir string) error {
	files, err := fs.Sub(expressPackages, "express")
	if err != nil {
		return err
	}
	if err := os.CopyFS(dir, files); err != nil {
		return err
	}
	npm := exec.CommandContext(ctx, "npm", "ci", "--engine-strict", "--ignore-scripts", "--prefer-offline", "--no-audit", "--no-fund", "--no-update-notifier")
	npm.Dir = dir
	if out, err := npm.CombinedOutput(); err != nil {
		return fmt.Errorf("npm ci, which needs Node.js 18 or newer: %w\n%s", err, out)
	}
	return nil
}
