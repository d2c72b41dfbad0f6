package check

import (
	"fmt"
	"io"
	"os"
	"strings"
	"sync"

	"golang.org/x/term"
)

const (
	barWidth = 24
	// maxRedraws keeps a long list from flooding a slow terminal.
	maxRedraws = 500
)

// progress is a bar on a terminal, and prints nothing elsewhere. It uses no escape sequences. It is
// safe for concurrent use.
type progress struct {
	w     io.Writer
	title string
	// columns is 0 without a terminal.
	total, columns int

	mu sync.Mutex
	// length is that of the line on the screen.
	done, length int
}

func newProgress(w io.Writer, title string, total int) *progress {
	p := &progress{w: w, title: title, total: total}
	if f, ok := w.(*os.File); ok && total > 0 && term.IsTerminal(int(f.Fd())) {
		p.columns = 80
		if columns, _, err := term.GetSize(int(f.Fd())); err == nil && columns > 0 {
			p.columns = columns
		}
		p.draw()
	}
	return p
}

func (p *progress) add(n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	before := p.done
	p.done += n
	if p.columns > 0 && before*maxRedraws/p.total != p.done*maxRedraws/p.total {
		p.draw()
	}
}

func (p *progress) draw() {
	line := fmt.Sprintf("%s [%-*s] %d of %d",
		p.title, barWidth, strings.Repeat("=", p.done*barWidth/p.total), p.done, p.total)
	p.length = min(len(line), p.columns-1) // A line that wraps cannot be overwritten.
	fmt.Fprint(p.w, "\r", line[:p.length])
}

func (p *progress) erase() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.length > 0 {
		fmt.Fprintf(p.w, "\r%*s\r", p.length, "")
	}
}
