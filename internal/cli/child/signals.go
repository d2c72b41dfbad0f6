package child

import (
	"os"
	"os/signal"
	"syscall"
	"time"
)

// RepeatWindow is the time within which two equal signals count as one. The timeout command signals
// first its child and then its process group, and systemd signals the processes of a service one by one.
const RepeatWindow = 250 * time.Millisecond

// Notify is signal.Notify for the signals that this process does not ignore. An ignored signal, such as
// SIGHUP under nohup, stays ignored for this process and its children only while nothing handles it.
func Notify(c chan<- os.Signal, signals ...os.Signal) {
	for _, s := range signals {
		if !signal.Ignored(s) {
			signal.Notify(c, s)
		}
	}
}

// SurviveClosedPipes makes a write to a closed standard stream fail instead of ending this process.
// Ctrl-C also ends a tee that reads the notes of epx, and the next note must not take the gateway
// away from the command. Children keep the default action of SIGPIPE.
func SurviveClosedPipes() { Notify(make(chan os.Signal, 1), syscall.SIGPIPE) }
