package main

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// killOrphans kills the processes that have mark in their environment. A test that times out runs no cleanup, and its etcd and
// kube-apiserver are in process groups of their own. Without Linux's /proc, it finds none.
func killOrphans(mark string) {
	paths, _ := filepath.Glob("/proc/[0-9]*/environ") // The pattern is valid.
	for _, path := range paths {
		environment, err := os.ReadFile(path)
		if err != nil || !slices.Contains(strings.Split(string(environment), "\x00"), mark) {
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
