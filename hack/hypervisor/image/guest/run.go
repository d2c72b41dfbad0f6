package guest

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os/exec"
	"runtime"
	"strings"
	"time"
)

// tailLines is the number of lines that are shown from a failed command's output.
const tailLines = 30

// run runs a command and copies its output to progress. If it fails, the error includes the end of
// the output.
func run(ctx context.Context, progress io.Writer, command ...string) error {
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	var out bytes.Buffer
	w := io.MultiWriter(&out, progress)
	cmd.Stdout, cmd.Stderr = w, w

	// The command must not outlive this process, or it would write to the directory that the next
	// build uses.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	killWithParent(cmd)
	if err := cmd.Run(); err != nil {
		lines := strings.Split(strings.TrimSpace(out.String()), "\n")
		return fmt.Errorf("%s: %w\n%s", command[0], err, strings.Join(lines[max(0, len(lines)-tailLines):], "\n"))
	}
	return nil
}

// ticker is a writer that prints the last complete, non-empty line that it has received, at most
// once per tick.
type ticker struct {
	to             io.Writer
	began, printed time.Time
	rest           string
	last           string
}

const tick = 5 * time.Second

func newTicker(to io.Writer, began time.Time) *ticker {
	return &ticker{to: to, began: began, printed: began}
}

func (t *ticker) Write(data []byte) (int, error) {
	t.rest += string(data)
	for {
		end := strings.IndexAny(t.rest, "\r\n")
		if end < 0 {
			break
		}
		if text := strings.TrimSpace(t.rest[:end]); text != "" {
			t.last = strings.TrimPrefix(text, "I: ")
		}
		t.rest = t.rest[end+1:]
	}

	if now := time.Now(); t.last != "" && now.Sub(t.printed) >= tick {
		t.printed = now
		fmt.Fprintf(t.to, "guest: %3.0f s  %s\n", now.Sub(t.began).Seconds(), t.last)
	}
	return len(data), nil
}
