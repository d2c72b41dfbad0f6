// Command pause holds a Pod's namespaces open on test clusters that cannot pull the usual pause
// image. It only reaps orphaned processes, and exits with 0 on SIGTERM or SIGINT.
package main

import (
	"errors"
	"os"
	"os/signal"
	"syscall"
)

func main() {
	// With a single channel, a burst of SIGCHLD could crowd out the signal to stop.
	stop, child := make(chan os.Signal, 1), make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM, syscall.SIGINT)
	signal.Notify(child, syscall.SIGCHLD)
	hold(stop, child)
}

// hold reaps children until a signal arrives on stop.
func hold(stop, child <-chan os.Signal) {
	for {
		select {
		case <-stop:
			return
		case <-child:
			reap()
		}
	}
}

// reap collects all children that have exited, because one SIGCHLD can stand for several.
func reap() {
	for {
		pid, err := syscall.Wait4(-1, nil, syscall.WNOHANG, nil)
		if errors.Is(err, syscall.EINTR) {
			continue
		}
		if err != nil || pid <= 0 {
			return
		}
	}
}
