package proctree

import (
	"os"
	"strings"
	"syscall"
	"testing"
	"time"
)

func TestRead_DescribesThisProcess(t *testing.T) {
	p, err := Read(os.Getpid())
	if err != nil || p.Parent != os.Getppid() || p.Group != syscall.Getpgrp() ||
		!p.Handled.Has(syscall.SIGSEGV) || p.Handled.Has(syscall.SIGKILL) {
		t.Errorf("got %+v, %v", p, err)
	}
}

func TestBelow_EndsAtACycle(t *testing.T) {
	tree := Tree{1: {{PID: 2}}, 2: {{PID: 1}, {PID: 3}}}
	if found := tree.Below(1); len(found) != 3 {
		t.Errorf("got %v", found)
	}
}

func FuzzParse_NoNameChangesTheOtherFields(f *testing.F) {
	f.Add("a) S 1 (b\n")
	f.Fuzz(func(t *testing.T, name string) {
		parse(7, name)

		stat := "7 (" + name + ") S 4 5 6" + strings.Repeat(" 0", 15) + " 22" + strings.Repeat(" 0", 10) + " 33 34 0\n"
		want := Process{ID{7, 220 * time.Millisecond}, name, 4, 5, 6, 33, 34}
		if got, err := parse(7, stat); got != want {
			t.Errorf("got %+v, %v", got, err)
		}
	})
}
