package main

import (
	"errors"
	"os"
	"os/signal"
	"syscall"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

func TestItReapsUntilItIsStopped(t *testing.T) {
	tier.Standard(t)
	stop, child := make(chan os.Signal, 1), make(chan os.Signal, 1)
	signal.Notify(child, syscall.SIGCHLD)
	defer signal.Stop(child)
	done := make(chan struct{})
	go func() {
		hold(stop, child)
		close(done)
	}()

	var pids []int
	for range 5 {
		pid, err := syscall.ForkExec("/bin/true", []string{"true"}, nil)
		if err != nil {
			t.Fatal(err)
		}
		pids = append(pids, pid)
	}

	for _, pid := range pids {
		// A zombie can still be signalled, but a process that has been reaped no longer exists.
		eventually.True(t, "the process to be reaped", func() bool { return errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) })
	}

	stop <- syscall.SIGTERM
	<-done
}
