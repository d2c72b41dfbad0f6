package standalone

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
)

const (
	// maxLogBytes is the size at which a log becomes NAME.log.1, which replaces the previous one.
	maxLogBytes = 16 << 20
	tailBytes   = 2048
	tailLines   = 8
)

// logFile is a child's output, bounded in size.
type logFile struct {
	path string

	mu     sync.Mutex
	file   *os.File
	size   int64
	recent []byte
}

func openLog(dir, name string) (*logFile, error) {
	l := &logFile{path: filepath.Join(dir, name+".log")}
	return l, l.open()
}

// EventsLog is the name of the log of what has needed attention, and of the conclusions about sites.
const EventsLog = "events"

// OpenEvents opens that log for the rest of the process. Several goroutines may write to it.
func (d Dir) OpenEvents() (io.Writer, error) { return openLog(d.Logs(), EventsLog) }

// EventLogs returns the paths of that log, the older one first.
func (d Dir) EventLogs() []string {
	current := d.path(logsDir, EventsLog+".log")
	return []string{current + ".1", current}
}

func (l *logFile) open() (err error) {
	if l.file, err = os.OpenFile(l.path, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600); err != nil {
		return err
	}
	info, err := l.file.Stat()
	if err == nil {
		l.size = info.Size()
	}
	return err
}

// Write never fails: a full disk must not close the pipe, which would kill the child with SIGPIPE.
func (l *logFile) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.size+int64(len(p)) > maxLogBytes {
		_ = l.file.Close()
		_ = os.Rename(l.path, l.path+".1")
		_ = l.open() // The next write tries again.
	}

	n, _ := l.file.Write(p)
	l.size += int64(n)
	l.recent = append(l.recent, p...)
	l.recent = l.recent[max(0, len(l.recent)-tailBytes):]
	return len(p), nil
}

// tail returns the last lines that were written since the log was opened, indented.
func (l *logFile) tail() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	lines := strings.Split(strings.TrimSpace(string(l.recent)), "\n")
	return "  " + strings.Join(lines[max(0, len(lines)-tailLines):], "\n  ")
}

func (l *logFile) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	_ = l.file.Close()
}
