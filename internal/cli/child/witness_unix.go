//go:build unix

package child

import (
	"bufio"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// witnessLoop responds to each line with an empty line, until its input ends. In some shells, a
// trapped signal also makes read fail.
const witnessLoop = `while t=; if read -r _; then echo; else [ -n "$t" ]; fi; do :; done`

// witnessTimeout bounds the wait for a shell that has been stopped.
const witnessTimeout = 5 * time.Second

// witness is a shell in this process group that prints the signals which it receives. The system
// does not tell a process whether a signal was for it alone or for its whole group. A nil witness
// knows nothing.
type witness struct {
	shell *exec.Cmd
	input io.WriteCloser
	// responses has, for each line of input, the time at which each signal was last received.
	responses chan map[os.Signal]time.Time
}

// startWitness returns once the shell handles the signals. It returns nil on a system without a shell.
func startWitness(command []string) *witness {
	var traps strings.Builder
	for _, s := range commandSignals {
		fmt.Fprintf(&traps, "trap 'echo %d; t=1' %[1]d; ", s)
	}

	// The shell does not use the command's arguments. It has them so that a pkill -f which matches
	// epx and the command matches it too.
	args := append([]string{"-c", traps.String() + witnessLoop, "sh"}, command...)
	shell := exec.Command("/bin/sh", args...) //nolint:gosec,noctx // a fixed script, which ends with its input
	shell.Env = []string{}
	input, err := shell.StdinPipe()
	if err != nil {
		return nil
	}

	output, err := shell.StdoutPipe()
	if err != nil || shell.Start() != nil {
		return nil
	}

	w := &witness{shell: shell, input: input, responses: make(chan map[os.Signal]time.Time, 1)}
	go w.read(output)
	w.ask()
	return w
}

func (w *witness) read(output io.Reader) {
	defer close(w.responses)
	received := map[os.Signal]time.Time{}
	for lines := bufio.NewScanner(output); lines.Scan(); {
		if number, err := strconv.Atoi(lines.Text()); err == nil {
			received[syscall.Signal(number)] = time.Now()
		} else {
			w.responses <- maps.Clone(received)
		}
	}
}

// ask returns nil if the shell does not respond. A shell runs its traps before its next command, so
// the response covers all earlier signals.
func (w *witness) ask() map[os.Signal]time.Time {
	if _, err := fmt.Fprintln(w.input); err != nil {
		return nil
	}

	select {
	case received := <-w.responses:
		return received
	case <-time.After(witnessTimeout):
		_ = w.input.Close() // A late response would be taken for that to the next line.
		return nil
	}
}

// lastReceived returns when the shell has last received s, or the zero time. ok is false if that is
// unknown.
func (w *witness) lastReceived(s os.Signal) (_ time.Time, ok bool) {
	if w == nil {
		return time.Time{}, false
	}
	received := w.ask()
	return received[s], received != nil
}

func (w *witness) stop() {
	if w != nil {
		_ = w.shell.Process.Kill()
		_ = w.shell.Wait()
	}
}
