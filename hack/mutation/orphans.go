package main

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// killOrphans kills the processes that have marker in their environment. A test that times out runs
// no cleanup, and its etcd and kube-apiserver are in separate process groups. Without Linux's
// /proc, killOrphans finds nothing.
func killOrphans(marker string) {
	paths, _ := filepath.Glob("/proc/[0-9]*/environ") // The pattern is valid.
	for _, path := range paths {
		environment, err := os.ReadFile(path)
		if err != nil || !slices.Contains(strings.Split(string(environment), "\x00"), marker) {
			continue
		}

		pid, err := strconv.Atoi(filepath.Base(filepath.Dir(path)))
		if err != nil {
			continue
		}
		if process, err := os.FindProcess(pid); err == nil {
			_ = process.Kill() // It may have ended by itself.
		}
	}
}
