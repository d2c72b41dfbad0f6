package components

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// descendants returns the children of pid, their children and so on, according to /proc.
func descendants(pid int) []int {
	return below(pid, parents("/proc"))
}

// parents maps each process to its parent. It reads them from the proc filesystem at proc.
func parents(proc string) map[int]int {
	found := map[int]int{}
	files, _ := filepath.Glob(filepath.Join(proc, "[0-9]*", "stat"))
	for _, file := range files {
		pid, err := strconv.Atoi(filepath.Base(filepath.Dir(file)))
		data, readErr := os.ReadFile(file)
		if err != nil || readErr != nil {
			continue // the process has exited
		}

		// The format is "pid (name) state parent …", and the name can contain any character.
		text := string(data)
		fields := strings.Fields(text[strings.LastIndexByte(text, ')')+1:])
		if len(fields) < 2 {
			continue
		}
		if parent, err := strconv.Atoi(fields[1]); err == nil {
			found[pid] = parent
		}
	}
	return found
}

func below(pid int, parents map[int]int) []int {
	var found []int
	for child, parent := range parents {
		if parent == pid {
			found = append(append(found, child), below(child, parents)...)
		}
	}
	return found
}
