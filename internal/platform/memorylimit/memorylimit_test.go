package memorylimit

import (
	"math"
	"runtime/debug"
	"testing"
	"testing/fstest"
)

func TestCgroupLimit_IsTheLowestOfTheCgroupAndItsParents(t *testing.T) {
	const own = "proc/self/cgroup"
	for name, c := range map[string]struct {
		files map[string]string
		want  int
	}{
		"no cgroups":     {},
		"a v2 container": {map[string]string{own: "0::/\n", "sys/fs/cgroup/memory.max": "500\n"}, 500},
		"no v2 limit":    {map[string]string{own: "0::/\n", "sys/fs/cgroup/memory.max": "max\n"}, 0},
		"a v2 parent": {map[string]string{
			own: "0::/a/b\n", "sys/fs/cgroup/a/b/memory.max": "900\n", "sys/fs/cgroup/a/memory.max": "700\n",
		}, 700},
		"a v1 container": {
			map[string]string{own: "4:memory:/docker/a\n0::/\n", "sys/fs/cgroup/memory/memory.limit_in_bytes": "500\n"},
			500,
		},
		"no v1 limit": {map[string]string{
			own: "4:memory:/\n", "sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712\n",
		}, 0},
		"garbled files": {map[string]string{own: "x\n0::../..\n", "sys/fs/cgroup/memory.max": "-1\n"}, 0},
	} {
		root := fstest.MapFS{}
		for path, text := range c.files {
			root[path] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := cgroupLimit(root); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}

func TestRead_HasTheLimitOfGo(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	for limit, want := range map[int64]int{512 << 20: 512 << 20, math.MaxInt64: 0} {
		debug.SetMemoryLimit(limit)
		if got := Read().Go; got != want {
			t.Errorf("got %d, want %d", got, want)
		}
	}
}
