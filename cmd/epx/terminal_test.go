//go:build linux

package main

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// terminal runs epx in a pseudo-terminal.
type terminal struct {
	t      *testing.T
	master *os.File
	cmd    *exec.Cmd

	mu     sync.Mutex
	output []byte
}

func (u *user) inTerminal(width, height uint16, args ...string) *terminal {
	return startInTerminal(u.t, width, height, u.command(args...))
}

func startInTerminal(t *testing.T, width, height uint16, cmd *exec.Cmd) *terminal {
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { master.Close() })

	term := &terminal{t: t, master: master, cmd: cmd}
	var number int
	term.control(func(fd int) error { return unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0) })
	term.control(func(fd int) (err error) {
		number, err = unix.IoctlGetInt(fd, unix.TIOCGPTN)
		return err
	})

	term.resize(width, height)
	slave, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer slave.Close()

	term.cmd.Stdin, term.cmd.Stdout, term.cmd.Stderr = slave, slave, slave
	term.cmd.Env = append([]string{"TERM=xterm-256color", "LANG=C.UTF-8"}, term.cmd.Env...)
	term.cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	if err := term.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go master.WriteTo(term)
	return term
}

func (term *terminal) control(ioctl func(fd int) error) {
	term.t.Helper()
	raw, err := term.master.SyscallConn()
	if err == nil {
		raw.Control(func(fd uintptr) { err = ioctl(int(fd)) })
	}
	if err != nil {
		term.t.Fatal(err)
	}
}

func (term *terminal) resize(width, height uint16) {
	term.control(func(fd int) error {
		return unix.IoctlSetWinsize(fd, unix.TIOCSWINSZ, &unix.Winsize{Col: width, Row: height})
	})
}

func (term *terminal) Write(p []byte) (int, error) {
	term.mu.Lock()
	defer term.mu.Unlock()
	term.output = append(term.output, p...)
	return len(p), nil
}

// written returns everything that the program has written.
func (term *terminal) written() string {
	term.mu.Lock()
	defer term.mu.Unlock()
	return string(term.output)
}

func (term *terminal) press(keys string) { term.master.WriteString(keys) }

// terminalToken is a control sequence, an operating system command, another escape sequence or a
// run of text.
var terminalToken = regexp.MustCompile(`(?s)\x1b\[([0-?]*)[ -/]*([@-~])|\x1b\][^\a\x1b]*(?:\a|\x1b\\)|\x1b[ -/]*[0-~]|[^\x1b]+|.`)

// screen returns the text on the screen. It knows what tcell uses to place text: moving the cursor
// to a position, and clearing.
func (term *terminal) screen() string {
	var rows [][]rune
	x, y := 0, 0
	for _, token := range terminalToken.FindAllStringSubmatch(term.written(), -1) {
		switch {
		case token[2] == "H":
			x, y = 1, 1
			fmt.Sscanf(token[1], "%d;%d", &y, &x)
			x, y = x-1, y-1
		case token[2] == "J":
			rows = nil
		case token[0][0] != '\x1b':
			for _, r := range token[0] {
				if r >= ' ' {
					rows = put(rows, x, y, r)
					x++
				}
			}
		}
	}

	lines := make([]string, len(rows))
	for i, row := range rows {
		lines[i] = strings.TrimRight(string(row), " ")
	}
	return strings.Join(lines, "\n")
}

func put(rows [][]rune, x, y int, r rune) [][]rune {
	for len(rows) <= y {
		rows = append(rows, nil)
	}
	for len(rows[y]) <= x {
		rows[y] = append(rows[y], ' ')
	}
	rows[y][x] = r
	return rows
}

// shows waits until the screen matches each pattern, in which ^ and $ are the ends of a line, and
// returns it.
func (term *terminal) shows(patterns ...string) (screen string) {
	term.t.Helper()
	eventually.Succeeds(term.t, "the screen", func() error {
		screen = term.screen()
		for _, pattern := range patterns {
			if !regexp.MustCompile("(?m)" + pattern).MatchString(screen) {
				return fmt.Errorf("%q does not match:\n%s", pattern, screen)
			}
		}
		return nil
	})
	return screen
}

// ends waits until the program has ended well, and has given the screen and the line editing back.
func (term *terminal) ends() {
	term.t.Helper()
	if err := term.cmd.Wait(); err != nil {
		term.t.Fatalf("%v:\n%s", err, term.screen())
	}

	eventually.True(term.t, "leaving the alternate screen", func() bool {
		return strings.Contains(term.written(), "\x1b[?1049l")
	})
	term.control(func(fd int) error {
		modes, err := unix.IoctlGetTermios(fd, unix.TCGETS)
		if err == nil && modes.Lflag&unix.ECHO == 0 {
			term.t.Error("the terminal is still in raw mode")
		}
		return err
	})
}
