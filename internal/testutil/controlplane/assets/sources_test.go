package assets

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"
)

func TestFirstAvailable_PrefersTheCacheAndThenTheOrderOfTheSources(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	var tried []string
	fake := func(name, folder string, failure error) source {
		return source{name: name, folder: folder, get: func(_ context.Context, dir string, _ io.Writer) error {
			tried = append(tried, name)
			return errors.Join(put(dir, "etcd", "kube-apiserver"), failure)
		}}
	}
	offline := fake("download", "pinned", errors.New("no network"))
	conda := fake("conda", "older", nil)
	build := fake("build", "pinned", nil)

	for _, step := range []struct {
		name                  string
		sources               []source
		wantFolder, wantTried string
	}{
		{"the first test run compiles nothing", []source{offline, conda, build}, "older", "download conda"},
		{"a later one does not wait for the network", []source{offline, conda, build}, "older", ""},
		{"older programs never stand in for pinned ones", []source{offline, build}, "pinned", "download build"},
		{"tests use the pinned programs once they exist", []source{offline, conda, build}, "pinned", ""},
	} {
		tried = nil
		dir, err := firstAvailable(t.Context(), step.sources, io.Discard)
		if err != nil || filepath.Base(dir) != step.wantFolder || strings.Join(tried, " ") != step.wantTried {
			t.Fatalf("%s: got %s and %v after trying %q, want %s after trying %q",
				step.name, dir, err, tried, step.wantFolder, step.wantTried)
		}
	}
}

func TestFirstAvailable_NamesEachFailure(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	t.Setenv("PATH", t.TempDir())
	build := source{
		name: "a build", folder: "pinned",
		get: func(context.Context, string, io.Writer) error { return errors.New("no compiler") },
	}

	var progress strings.Builder
	_, err := firstAvailable(t.Context(), []source{condaForge(), build}, &progress)
	if !strings.Contains(progress.String(), "are not in PATH; trying a build") ||
		fmt.Sprint(err) != "a build failed: no compiler" {
		t.Errorf("got %q and %v, want both causes", progress.String(), err)
	}
}

func TestCondaForge_IsNotWhereEpxUpLooks(t *testing.T) {
	pinned := buildModule{kubernetes: "v1.37.2", etcd: "v3.7.0"}.pinnedFolder()
	for folder, want := range map[string]bool{pinned: true, condaForge().folder: false} {
		if found, _ := filepath.Match("v*-"+platform, folder); found != want {
			t.Errorf("epx up finds %s: %t, want %t", folder, found, want)
		}
	}
}
