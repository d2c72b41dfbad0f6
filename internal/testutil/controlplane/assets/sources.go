package assets

import (
	"context"
	"fmt"
	"io"
	"runtime"
)

const platform = runtime.GOOS + "-" + runtime.GOARCH

// source is one way to get etcd and kube-apiserver.
type source struct {
	name string
	// folder is their directory in the cache. Every release of epx up looks in those whose names
	// begin with "v".
	folder string
	get    func(ctx context.Context, dir string, progress io.Writer) error
}

func (m buildModule) pinnedFolder() string {
	return fmt.Sprintf("%s-etcd%s-%s", m.kubernetes, m.etcd, platform)
}

func (m buildModule) downloaded() source {
	return source{name: "the download", folder: m.pinnedFolder(),
		get: func(ctx context.Context, dir string, progress io.Writer) error {
			return download(ctx, m, dir, progress)
		}}
}

func (m buildModule) compiled() source {
	return source{name: "a build from Go modules", folder: m.pinnedFolder(),
		get: func(ctx context.Context, dir string, progress io.Writer) error {
			return m.run(ctx, controlPlane, dir, progress)
		}}
}

// firstAvailable returns the directory of the first source that is in the cache, or else of the
// first that works.
func firstAvailable(ctx context.Context, sources []source, progress io.Writer) (string, error) {
	for _, s := range sources {
		dir, err := cacheDir(s.folder)
		if err != nil {
			return "", err
		}
		if missingIn(dir, controlPlane) == "" {
			return dir, nil
		}
	}

	var failure error
	for _, s := range sources {
		if failure != nil {
			fmt.Fprintf(progress, "controlplane: %v; trying %s\n", failure, s.name)
		}
		dir, err := prepare(ctx, s.folder, controlPlane, progress, func(dir string) error {
			return s.get(ctx, dir, progress)
		})
		if err == nil || ctx.Err() != nil {
			return dir, err
		}
		failure = fmt.Errorf("%s failed: %w", s.name, err)
	}
	return "", failure
}
